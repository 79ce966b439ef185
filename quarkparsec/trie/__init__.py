"""The hexary Merkle-Patricia trie, updated by many keys at once and stored by path (Yellow Paper, appendix D).

nodes         leaf, extension and branch: their paths, their encoding, and how they are loaded
building      a subtree or a whole trie from its leaves
update        many changes at once, for keys of any length: the new root, and which nodes to write and delete
trie          one trie at one root: get, prove, update
writing       the same update for all tries of a block, by the kernel in `forest`
lists         the root of a list, by the kernel in `list_hashing`
checking      verifies a stored trie against its key-value pairs, with a multiset hash
counting      an estimate of the number of keys, from a few nodes
memoized      the root of a small trie, with memoized subtrees
aliases/      module names of earlier releases
"""

__path__.append(f"{__path__[0]}/aliases")
