"""Derived channels: their events are made in the commits that publish the parent's (design.md decision 26).

    source      what a source grants and allows: services and limits
    modulator   `Modulator`, the part of a subscriber's handler that runs at the sources
    control     creating, changing and replacing derivations, each in one commit
    check       whether programs suit their channels, and what they require
    meanings    code that reads a field in another meaning than its author may have had in mind
    writes      programs that assign to a shared block
    step        one program compiled for one format: events -> events
    plain       an interpreted step: for services in Python, and to verify kernels
    services    calls of services: guarded, and not repeated
    timer       runs it for quiet producers
    deriver     derivations without order: in any task, as events are published
    ordered     derivations with order: by the committer, in each producer's order, with state
    losses      events that the version of some code cannot hold
    derivatives what both make: events, and the reports for their commit
    single      both, for one event of a live channel, without columns
    reports     reports of derivations, as rows

Parameter values are arguments of the compiled programs, so a change costs only a commit.
"""
