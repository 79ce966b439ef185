"""The data directory of a cluster: which chain, processes and ports it has, and how it is created and reached."""
