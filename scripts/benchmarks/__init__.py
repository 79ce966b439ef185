"""The benchmarks of `scripts/bench`. The main one is `growth`.

All of them share these parts:

local_cluster  starts and funds a cluster, and runs loads on it
ordinary       loads with random addresses and new users
baseline       a copy of the node's code, of any commit
cpu_time       clocks
results        makes a command of a benchmark: tables, JSON, exit status
tables         lays tables out for a terminal or a pipe
janitor        removes what a benchmark has made, also after a kill
rounds         the median and the range of a figure
report         runs them in turn, and writes the figures of the manual
"""

import cluster as cluster  # makes mcl loadable, before the precompiles are imported
