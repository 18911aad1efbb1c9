"""From commits to the events that a subscriber wants.

follower      the log -> the events of some channels, in order, as pieces of files
offset        the position up to which channels have been read
data_files    opens a file where it is now, or explains its loss
reading       a stretch of a file -> batches of events
skipping      footers and a filter -> what is left to read
coalesce      many small pieces -> batches, in one read
plan          `SubscriberPlanner`: a subscriber's types and a format -> a compiled reader
unfilled      fields of a wanted type that no event can fill
options       the options of a subscriber
delivered     events as subscribers get them
calls         refuses `async` handlers, and a second thread
consumer      what every subscriber has: its channel, types, handlers and presence
catch_up      `CatchUp`: runs a modulator at its reader, on the events that came before sources had it
backlog_start `StoredEvents`: which of these a reader gets, or why it cannot
awaited       `AwaitedEvents`: events for `async for`
held          `HeldEvents`: how far tasks that share events can acknowledge
log_feed      `LogFeed`: follows one channel in the log, hands out its events, acknowledges them
subscription  `Subscription`: a consumer with a feed, from the log or from a socket
eager         `EagerSubscription`: adds the control of code at the sources
streams       the progress of a stream, and its code at the sources
"""
