"""A shard's txpool (mempool): which transactions it admits, drops when it is full, and offers to a block.

pool           admission, replacement, and the reasons for recent drops
rules          the checks for admission
eviction       what gives way in a full pool
pooled         a pooled transaction, and its label for the ordering machine
account_queue  one sender's pending and queued transactions
heads          an index of each sender's next transaction
tip_order      priority queues by effective tip
ranking        fair queuing for transactions that may never pay
debts          the time that senders and contracts have cost without paying
starvation     detects executable transactions that no block includes
journal        the log that keeps transactions across restarts
stranded       transactions on their way from a lost pool into another
arrivals       recently accepted transactions, for subscriptions
"""
