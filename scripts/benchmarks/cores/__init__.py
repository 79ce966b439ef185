"""How a cluster's throughput grows with the cores of one machine."""
