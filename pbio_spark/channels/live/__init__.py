"""Live channels: events go from sources straight to the current subscribers, over ZeroMQ, and never touch the log.

    recording     a live channel -> a durable one
    subscription  `LiveSubscription`: a subscription whose feed is a socket
    feed          `SocketFeed`: waiting for events, and the calls of handlers
    cursor        the messages of a queue -> single events or batches
    queue         the messages that wait for one subscriber, and the gaps between them
    gaps          counting and reporting lost events
    rows          the records of a message or a run -> the events that a subscriber wants
    deliveries    the records of a message -> the columns that a subscriber wants
    source        `LiveSource`: encoded events -> messages
    lane          a handle's events -> their encoding, and their channel's flow
    deriving      the events of a channel -> those of the channels derived from it
    code_losses   the events on which that code has trapped, or has not run
    flows         where the events of each channel go
    sending       one submission on its way
    backlog       events that wait at their source for `dequeue`
    inlet         a process as a sink: what it asks of sources and grants them, and where they stand
    absences      for which subscriptions a lost source of another machine is a gap
    flow_control  how full a queue is, and which sources it holds back
    outlet        a process as a source: who wants which channel, and the numbering of events
    node          a process among its peers: its roles, its threads, its start and end
    answers       tickets, and waiting for their answers
    evidence      what entries and ports say about peers that are not heard
    peers         the links of a process: facts for `liveness`, and its actions
    reader        which thread reads the socket
    runs          the events of a burst, joined
    outage        going on while the space is out of reach
    sockets       the listener of a process, and its link to one peer
    directory     the processes of a space, where they listen, and what they subscribe to and publish on
    counts        how many events a source has numbered, for sinks that get no answer or outlive it
    descriptors   the open files of the process
    tcp           `LiveTcp`: an address and CURVE keys
    liveness      whether a peer lives: the states and times, without I/O
    messages      what travels

Each imports only those below it. Loss is found in one way: a source numbers the events of each channel, and a
subscriber compares the numbers of what arrives, or of what the source has counted, with those that it has had. Neither
needs an answer for that on one machine: a sink's entry says what to count, and a source's counts say how far it is.
"""
