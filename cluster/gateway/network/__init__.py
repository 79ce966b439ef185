"""A gateway and other clusters: it serves their followers, and as a follower it forwards to its sources."""
