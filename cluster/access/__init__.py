"""Access to the ports for clients: who gets in, how they are encrypted, and the client's side.

tokens        signs and verifies the tokens of users
users         who has sent a request: a cache of verified tokens, and the list of withdrawn ones
certificates  the certificate of the ports, also after a renewal
rpc_client    calls JSON-RPC methods, for commands and for followers
"""
