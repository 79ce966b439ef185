"""Placement: where replicas, leaders, masters and etcd members should be, and when the shards should double.

survey           what is known of the replicas at one moment
planner          the next move of a replica, with its reason. It serves `rebalance` and the autopilot
control_plane    what is known of the masters and the etcd members, and how they can be changed
control_planner  the next change of those
wishes           the hosts that operators want to join or retire
forecast         what a wish would lead to
backlog          whether transactions keep waiting, and whether a split would help them
autopilot        when the leading master takes the next step by itself, with control_pilot, absences and retries
spreading        when it spreads the storage of a contract
"""
