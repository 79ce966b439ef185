"""The data directory of a cluster: which chain, processes and ports it has, and how it is created and reached.

layout        its files, and what a start writes
chosen_chain  the genesis file of a new or an existing chain
first_keys    the keys that a new chain imports
shape, hosts  the processes of a cluster on one machine, and on several
etcd_member   the folders of the etcd members
ports         port reservations
distribution  fills the processes' folders from a backup or a snapshot
rollback      undoes the writes of a failed command
admin_port, own_urls    how commands reach a running cluster
"""
