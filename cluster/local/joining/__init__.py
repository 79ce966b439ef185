"""How the launcher makes a cluster a follower: its chain, its key, snap sync, and a bar while it catches up."""
