"""A gateway: the JSON-RPC port, and the connections that take a request to the right shard.

process, startup                       starts a gateway, and holds requests until the cluster is up
port/, page/                           the side that faces clients, and the live page
cluster_node                           implements what the methods of JSON-RPC need
root_tracker, slaves, router           follow the leading master, and send a query to its shard; in_process needs no
                                       sockets
admission, resubmitter                 recover the senders of transactions, and send them to their shards
transaction_search, pointer_publisher  find a transaction by its hash
block_waits, pending                   long polling for receipts and blocks, and the pending block
calls, local_calls, state_rows         where a call runs, and the speculative runs of light calls on guessed rows
multi_gets                             request coalescing: all small reads for a shard in one message
shared_answers                         single flight, for the answers that all clients ask for
shared_filters                         the filters that all gateways share
tracing/                               replays of committed blocks
range_server                           block ranges for followers
load, scrapes                          figures of the load, and the whole cluster's metrics
worker_thread                          runs the jobs that would block the event loop
"""
