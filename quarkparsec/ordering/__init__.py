"""Anoma's ordering machine, V1: order first, then execute. Each shard has one set of engines for each epoch.

    worker ──── SpawnExecutor, ExecuteTransaction ──── supervisor (executors)
       │                                                   │
       └─ KVSAcquireLock, UpdateSeenAll ─ timeline ─ KVSRead, KVSWrite

Each engine is a pure object, `step(message) → messages`, and knows the others only by their messages. These may
arrive in any order and more than once: the final state is always that of the serial run in the order of the
fingerprints.

*The node* uses the engines for lane 1 (`shard/lanes/in_shard`). Each block gets new ones, in one thread, where every
message arrives once and in order. There is one worker, and one executor at a time. Labels name eager reads and keys
that may be written, or the whole shard. The values are in the shard's journal, so the timeline holds placeholders.
Messages to the outside (acknowledgements, summaries) are ignored, because the block contains everything.

*Only tests* use the rest: several workers, parallel executors, lazy reads, values in the timeline, resubmissions, and
messages that overtake one another or are repeated. They show that the engines follow the specification, and a shard
that runs on several cores would need them.

Source: Anoma's specification of its ordering machine (Typhon, V1). R1 to R24 name its rules in these files, as far as
they concern one worker:

R1  fingerprints order transactions; only the worker gives them, and nothing changes them
R2  an acknowledgement names the epoch, never the number
R3  a candidate that is already ordered is ignored
R4  numbers are dense within an epoch and lane
R5  nothing waits for a free executor; those that work at the same time have the lowest fingerprints
R6  a transaction's locks are recorded all at once, or not at all
R7  KVSLockAcquired means recorded, not granted
R8  a message that overtakes its KVSAcquireLock is held
R9  eager reads are pushed; lazy ones are requested or released
R10 a marker is PENDING, then VALUE or NOWRITE
R11 a read is served once no earlier write can still appear, and the newest earlier one is resolved
R12 a transaction doesn't read its own writes from the timeline
R13 writes wait for nothing
R14 nothing is written before the executor has succeeded
R15 when an executor ends, for whatever reason, every marker of its transaction is resolved
R16 a transaction that touches a key outside its label has no effect
R17 an outcome depends only on the candidate and on what it read
R18 UpdateSeenAll(write) promises that no lock with a write will appear at or below its fingerprint
R19 this allows reads to be served; nothing else may use an unfinished prefix
R20 UpdateSeenAll(read) promises the same for reads, and is used only for garbage collection
R21 the newest value below every possible read is kept, older ones are dropped
R22 watermarks only grow; every message may be repeated
R23 a lock that only reads may arrive late, above the read watermark
R24 acknowledged locks are forgotten once the watermark covers them
"""
