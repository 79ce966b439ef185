"""Placement: where replicas and leaders should be, and when the shards should double. `moving` carries it out.

survey     what is known of a cluster at one moment
planner    the next move for such a cluster, with its reason. It serves `rebalance` and the autopilot
leveling   how evenly slaves and hosts are loaded, and what a move gains
backlog    whether transactions keep waiting, and whether a split would help them
autopilot  when the leading master takes the next step by itself
spreading  when it spreads the storage of a contract
"""
