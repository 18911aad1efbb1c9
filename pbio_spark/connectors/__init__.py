"""Connects records and channels to other systems. No connector imports another.

bp5       ADIOS2's BP5 folders, as a table
kafka     formats in topics, serialisers, and relays between topics and channels
gateways  events from and to other programs, over the network
c_sender  a C header with which a program writes the records of a format
"""
