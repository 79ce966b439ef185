"""JSON-RPC: how requests are read, answered and limited.

plain_http, policy, pages   the fast path of HTTP, CORS and vhosts, and the answers to GET
users                       authorisation by Bearer tokens (JWT), with a revocation list
quotas, limits              the rate limiter and the memory budget, and the limits of requests
service, protocol           from the bytes of a request to those of its answer; rpc_error and call_errors are the
                            errors
arguments/                  reads what clients send
methods/                    the methods, each a `method`, with fees, estimates, proofs, next_block and block_contents
node                        all that the methods need from a cluster; key_node presents one shard key as a network
views/, answers/, schemas/  the JSON of Ethereum's objects and of the node's own, and its schemas
streams, long_blocks        streamed JSON, for a block that is too long for memory
rendered_receipts           scatter-gather rendering of a large block's receipts
searches/                   merges the shards' pages of a search
pubsub/                     subscriptions and filters
gateway/                    where a transaction or a call goes
"""
