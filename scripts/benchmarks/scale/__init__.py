"""What a cluster would commit with a core for each process: a model that runs the node's own code on one core.

virtual          event loops, threads and sockets whose clocks advance by the CPU time of their work
patches          replaces the real clocks, threads, syncs and signatures with virtual ones
virtual_cluster  the node's processes on them
measuring        such a cluster under a load, also while further slaves start
warming          the warm-up, which lasts until the node has spread its contracts
setting          a run's parameters and results
model            one run, in a process of its own
running          starts those processes
check            the same loads on real, pinned processes
chart            multiples of one shard against slaves
command          `scripts/bench scale`
call_cost        `scripts/bench call-cost`
growth           `scripts/bench growth`
follower         `scripts/bench scale-follower`
aliases          `routers` and `spread`, which run `scale` with certain loads
"""
