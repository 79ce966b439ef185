"""One shard: its txpool, the lanes that execute its transactions, its blocks, and its part in epochs.

machine   the epoch protocol, with its states, events and invariants, work_report and join_attempts
txpool/   the transactions that wait; the lanes get each as a candidate
lanes/    the execution of one block
blocks/   building, storing and replaying blocks; shard_chain has the committed ones
head_log  lazy commits for dormant shards
failure   the restart policy after an error
checks/   the checks of followers and audits
queries/  the answers to gateways, with transaction_status
calls/    calls, estimates and traces
index/    an inverted index of roaring bitmaps, for logs and accounts
"""
