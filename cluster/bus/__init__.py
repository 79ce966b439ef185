"""The bus: authenticated connections between the processes of a cluster.

connection     requests, notices and heartbeats on one connection; listening and connecting
credentials    the secrets and versions for a handshake
tls            encryption between hosts, with the certificate that `certificate` derives from the secret
tcp            port probes and packet loss counters
identity       the configuration, genesis and secret that every process loads
address_book   the current addresses of masters, gateways and etcd members
links          reconnecting links to all slaves
masters        the connection to the leading master
lease_tracker  a gateway's view of that master's lease
maintenance_report  each process's report on its disk, backup, certificate and keys
"""
