"""The side of a gateway that faces clients. The modules around this folder face the cluster.

http_server      one port, and the limits that its clients share
http_connection  one connection, and its plain requests
shared_port      one port for several processes
acceptor         which of them takes a connection
scoreboard       the memory that they share
encryption       TLS for one connection
admin            the token for the operators' port
websocket        requests over a WebSocket
publisher        notifications for subscribers
outbox           the send buffer of one WebSocket
monitors         the reports of the "activity" and "supply" subscriptions
pacing           deadlines and rate limits for streamed answers
"""
