"""Events and channels: what peers of a gateway get from a space and send to it.

settings        (in `grid`) the settings of a gateway
catalog         names of events -> channels; a type for an undescribed event
requests        parameters of subscriptions
commit_watcher  watches for commits, for all subscriptions
feed            a channel -> a consumer
named           named subscribers: the last connection that asks for a name gets it
versions        the version of a channel's type that a producer sends
archive         producers -> channels
directory       the gateways of a space
gateway         `GridGateway`, which uses all of this
"""
