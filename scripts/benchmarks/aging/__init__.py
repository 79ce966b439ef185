"""`scripts/bench aging`: how one busy shard slows down over millions of transfers.

command    the options, the run, and its tables
stretches  which transfers are compared, and the watcher that measures them
reads      wallets' requests and proofs, on an idle chain

The load, its client and the samples are those of `growth`.
"""
