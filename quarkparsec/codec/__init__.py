"""Encodings and their parsers.

rlp, columns            canonical RLP, for one item and for many at once
quantities              hexadecimal numbers and bytes of JSON-RPC
json_text, json_parts   JSON within limits, and large objects in parts
text, compressed        text encodings, comments in JSON, and gzip
durations, times        Go's durations, and RFC 3339
revert_reason           Solidity's Error(string) and Panic(uint256)
plurals                 counts with their nouns
"""
