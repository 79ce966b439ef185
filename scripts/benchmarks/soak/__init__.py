"""Long runs at a fixed rate, to see whether anything grows or gets lost.

visitors       the clients: wallets and an indexer
connections    how they reach a gateway
ledger         records the answers that the clients got, and checks that they stay true
samples        the processes' memory and open files, and whether those are flat
cost           the node's CPU time, and whether that of a transaction keeps rising
command        the run on one machine, with a split
consortium     a producer on three hosts, three members, and a host for the restored backup
disks          disk images that fill up, turn read-only or hang
faults         the seeded plan of the faults of hosts and disks
proxy          spreads requests over the hosts, and retries on another if one fails
backup         monitors the continuous backup and its lag
hosts_command  the run on those hosts, with those faults
"""
