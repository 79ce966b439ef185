"""Replication of txpools: accepted transactions outlive their pool, their process and their host.

replicator   a slave's state machine, as the leader of some shards and for the leaders of the others
session      a leader's set reconciliation with one other slave
store        the transactions on one slave, in its txpools and as copies
crash_guard  finds and bans the transactions that keep crashing a slave
"""
