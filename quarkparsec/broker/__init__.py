"""Cross-shard transactions, by two-phase locking with wound-wait and two-phase commit, as in PArSEC.

ticket_machine  gives out tickets, which order the transactions in a conflict
broker          makes many shards look like one store, with an agent for each ticket
agent           the coordinator of one ticket's two-phase commit
lock_table      a shard's locks; ticket_states says what each command does to a ticket there
round_trips     round-trip times, from which the deadlines follow
causes          why a run didn't count, or a call took a ticket
"""
