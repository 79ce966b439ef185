"""Access to the client ports: authentication, TLS, and the JSON-RPC client.

tokens        signs and verifies the tokens of users
users         authenticates requests, with a cache of verified tokens and the list of withdrawn ones
certificates  the ports' certificate with hot reload, and the certificates that clients trust
rpc_client    calls JSON-RPC methods, for commands and for followers
former_secrets  the hashes of replaced secrets, by which a cluster recognises its old backups
"""
