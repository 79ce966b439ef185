"""The benchmarks of `scripts/bench`. They send their loads with `cluster.commands.loadtest`.

All of them share these parts:

local_cluster  starts and funds a cluster, and runs loads on it
ordinary       loads with random addresses and new users
bursts         gives several nodes short parts of a load in turn
cpu_time       clocks
results        makes a command of a benchmark: tables, JSON, exit status
tables         lays tables out for a terminal or a pipe
charts         pictures
rounds         the median and the range of a figure
report         runs them in turn, and writes the figures of the manual
"""

import cluster as cluster  # makes mcl loadable, before the precompiles are imported
