"""The two files that describe a cluster: cluster.json, and the genesis file."""
