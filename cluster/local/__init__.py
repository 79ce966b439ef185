"""The launcher: runs a whole cluster, or one host's part of it, on this machine.

launcher     `quarkparsec run`, which joins the parts below
directory    the data directory: its files, processes and ports
options      the options for clients, users and limits, and what they write into cluster.json
settings     the effective settings and their origins, for `quarkparsec settings`
supervisor   starts the processes, and restarts those that exit
console      what the launcher prints
joining      makes a cluster a follower
sizing       fits a cluster to its machine
"""
