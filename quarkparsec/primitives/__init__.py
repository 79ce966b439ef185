"""Building blocks that know nothing of a chain.

What the core needs from the world, which `cluster` and the simulator provide:

    effects     messages, timers and writes that a state machine asks for
    store       ordered keys, snapshots and atomic write batches
    progress    reports of long work
    libraries   native libraries that a machine may lack

Data structures:

    cache       a bounded cache of recently used values
    restarts    exponential back-off
    duty_cycle  pauses that limit background work to a share of the time
    named_only  named tuples that can gain fields
"""
