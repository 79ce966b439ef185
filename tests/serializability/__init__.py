"""Checks whether a cluster did what a single chain would have done.

`append_*` checks from the outside: does some serial order explain what the clients did and saw?

The other modules check from the inside and need only the databases. `replicas` execute the committed blocks again and
record what each leg accessed; `conflicts` checks the order; `comparison` runs everything in that order on one
`plain_chain`; `audit` combines them with the product's own checks between shards.
"""

MARKERS = ("computing",)
