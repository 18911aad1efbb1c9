"""The files of subscribers, and channels that are derived only for subscribers.

subscribers  named subscribers: their positions, and when they were last present
expiry       which named subscribers are still present
health       how far they lag, and what they have lost
missed       the doubt about events that a reader misses
retired      expired subscribers, which may return
returning    where a name goes on with other code
starts       where a reader with a modulator starts
running      whether a process runs a named subscriber
replaced     code that a name has given up
watch        channels that end, or pause, with their last subscriber
"""
