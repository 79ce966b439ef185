"""The messages between the processes of a cluster, and how they travel.

Most modules have the messages of one subject. The others are:

session             the handshake
frames, envelope    authenticated frames, each with one message and its id
connection_limiter  which connection a full port closes
"""
