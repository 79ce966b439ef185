"""Hashing and signatures.

keccak           Ethereum's hash
secp256k1        the curve, from a native library or in Python
signatures       ECDSA signatures of hashes and messages
checksum         mixed-case addresses (EIP-55)
mnemonic         the keys of the test accounts
json_web_token   tokens for the admin port
"""
