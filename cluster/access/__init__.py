"""Who gets in at the ports for clients, and how they are encrypted.

tokens        signs and verifies the tokens of users
users         who has sent a request: a cache of verified tokens, and the list of withdrawn ones
certificates  the certificate of the ports, also after a renewal
"""
