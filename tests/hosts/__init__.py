"""Channels between three hosts, which are network namespaces of one Linux machine. Only `make test-hosts` starts them.

* `network`: the hosts and their firewalls.
* `peer`, `store`: the programs that run there.
* `cluster`: starts, pauses and kills them.
* `journal`: what a peer has sent, received and logged.
* `rule`: compares the journals with the guarantees of channels.
* `scenarios`: the tests, with drawn faults and with fixed set-ups.
"""
