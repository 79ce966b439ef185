"""Placement: where replicas, leaders, masters and etcd members should be, and when the shards should double.

cluster_snapshot  what is known of the replicas at one moment
planner           the next move of a replica, with its reason. It serves `rebalance` and the autopilot
control_plane     what is known of the masters and the etcd members, and how they can be changed
control_planner   the next change to the masters and the etcd members
desired_state     the hosts that operators want to join or retire
forecast          a dry run of the planner: what a requested change would lead to
backlog           whether transactions keep waiting, and whether a split would help them
failure_detector  which processes are down, which have failed, and which may get work
retries           the back-off after failed moves
control_pilot     when the next change to the masters and the etcd members is made
autopilot         when the leading master takes the next step by itself
spreading         when the leading master spreads the storage of a contract
"""
