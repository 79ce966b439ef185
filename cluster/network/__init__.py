"""The I/O of following other clusters. The logic is in `quarkparsec.network`.

signing          the leading master signs root blocks for followers, and changes the producer for operators
attesting        it signs for the cluster's members, and exchanges attestations with its sources
landmark_signing it does the same for the certificates of landmarks
member_log       it logs which members don't sign
keys             the files with the keys that it signs with
remote_signer    a key that is in another service
polling          the leading master of a follower asks its sources for blocks, with one task for each
fetching         the requests to a source, and the forms of its answers
proving          the proof of one root block, for light clients and snap sync
source_client    the connections to a source, which is not trusted
evidence_files   the files that prove a producer's or a member's misbehaviour
forwarding       a follower's gateways pass transactions on towards the producer

A source's gateway answers in cluster/gateway/range_server.py. `cluster.local.joining` sets a new follower up.
"""
