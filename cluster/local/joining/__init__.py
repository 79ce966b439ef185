"""How the launcher makes a cluster a follower: its chain, its key, snap sync, and a bar while it catches up.

chain      finds and checks the genesis file of a new follower
snap_sync  downloads its state
progress   shows how far it has caught up
followers  further clusters on this machine: `--clusters` and `--members`
"""
