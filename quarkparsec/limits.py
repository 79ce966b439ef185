"""The limits that clients meet or that several modules share, each with its reason.

A queue, an input or a wait without a limit is a bug. A limit that only one module uses is defined there.

The limits of JSON-RPC are in jsonrpc/limits.py, those of the processes in cluster/limits.py, and those that an
operator sets in operator_limits.py.
"""

from typing import Final

# --- the epoch

BLOCK_HASH_WINDOW: Final = 256
"""BLOCKHASH can return the hashes of this many blocks (Yellow Paper, section H)."""

HISTORY_WINDOW: Final = 8_191
"""The history contract has the hashes of this many blocks (EIP-2935)."""

ROOT_HASHES_KEPT: Final = 2 * HISTORY_WINDOW
"""A shard keeps the hashes of this many root blocks, about 700 KB. That is twice what contracts can request, so a
development chain can revert some thousand blocks without any shard lacking a hash."""

SHARDS_MAX: Final = 256
"""The highest shard count.

With this many, a root block's headers take 200 KB, and lane 2 may involve all shards. Measured up to 64.
"""

# --- transactions

TRANSACTION_BYTES_MAX: Final = 131_072
"""The largest encoded transaction; geth's pool has the same limit (txMaxSize)."""

NONCE_MAX: Final = 2**64 - 2
"""The highest nonce of a transaction: the next nonce must still fit in 64 bits (EIP-2681)."""

PRUNED_ROWS_MAX: Final = 2_000
"""Rows that pruning deletes at once, in some ten milliseconds."""

PRUNED_ROW_BYTES: Final = 100
"""About as much disk space as the deletion of a usual row frees."""

# --- between processes

FRAME_BYTES_MAX: Final = 32 * 2**20
"""The largest frame between two processes.

A block of 30 M gas holds at most 7.5 MB of call data; four times as much leaves space for receipts.
"""

BLOCK_GAS_MAX: Final = 100_000_000
"""The highest gas limit of a shard block that a genesis file can set. At 4 gas for the cheapest byte, such a block
still fits in a frame."""

OSAKA_BLOCK_GAS_MAX: Final = 2**26
"""The highest gas limit of a block under Osaka, where a block has at most 8 MiB (EIP-7934). A transaction pays more
than 8 gas for each of its bytes, even after refunds (EIP-7623), so the gas of a shard block can't pay for more."""

OSAKA_TRANSACTION_GAS_MAX: Final = 2**24
"""The highest gas limit of a transaction that a genesis file can set under Osaka (EIP-7825)."""

REARRANGED_POLL_MS: Final = 20
"""A gateway retries after this delay if its topology differs from the slaves'. All processes learn of a change at
nearly the same time."""

SUCCESSOR_POLL_MS: Final = 200
"""A search restarts after this delay if a slave has failed and its shards are failing over.

That takes about a second, and many clients may be waiting at once.
"""

CATCH_UP_TIMEOUT_MS: Final = 5_000
"""How long a query waits for a shard to catch up: half of a request's timeout."""

# --- the gateway

DEPENDENCIES_MAX: Final = 64
"""How many accounts of a creation's access list are checked for a contract whose shard key the new contract can
share.

The lookups cost the sender nothing.
"""

MENTIONS_MAX: Final = 32
"""How many words of a creation's data, and how many addresses that its code pushes, are checked for a contract whose
shard key the new contract can share."""

MENTIONED_CODE_TIMEOUT_MS: Final = 1_000
"""How long a gateway waits for the code of the contracts that a creation mentions.

The rest of the JSON-RPC batch waits, too.
"""

LOCATION_CACHE_MAX: Final = 200_000
"""Accounts whose shard key a gateway caches: about 40 MB."""

SUBMITTED_CACHE_MAX: Final = 200_000
"""Transactions whose shards a gateway remembers: a minute at full load."""

BACKPRESSURE_INTAKE_MS: Final = 120
"""For how long a gateway admits transactions after a block.

Token transfers then make an epoch of about 0.2 seconds.
"""

BACKPRESSURE_PAUSE_MS: Final = 250
"""The longest time for which a gateway holds back later transactions until the next block: as long as a shard may
spend on executing them."""

BACKPRESSURE_FREE_TRANSACTIONS: Final = 256
"""Transactions per block that a gateway admits without any backpressure. So few can't make an epoch much longer."""

RESUBMISSIONS_MAX: Final = 20_000
"""Accepted transactions that a gateway keeps, to resubmit them to a shard's new leader: usually 4 MB."""

RESUBMISSION_MS: Final = 600_000
"""How long a gateway keeps a transaction for resubmission. Nearly all are in a block after a second."""

# --- state

TRIE_CACHE_NODES_MAX: Final = 400_000
"""Encoded trie nodes that a shard caches: about 200 MB. Blocks put no leaves there, so these are all branches of a
million keys."""

CODE_CACHE_MAX: Final = 1_000
"""Contract codes that a shard caches: 24 MB if all had the largest size (EIP-170)."""

# --- the EVM

CALL_DEPTH_MAX: Final = 1024
"""Nested calls (Yellow Paper, section 8)."""

STACK_WORDS_MAX: Final = 1024
"""Words on a frame's stack (Yellow Paper, section 9.1)."""

CODE_BYTES_MAX: Final = 24_576
"""The default limit for the size of a contract's code (EIP-170)."""

GAS_PER_DEADLINE_CHECK: Final = 50_000
"""Gas that a frame may use between two checks of its deadline: a few milliseconds, whatever it executes."""

ACCOUNT_NONCE_MAX: Final = 2**64 - 1
"""An account with this nonce can't sign or create anything any more (EIP-2681)."""

# --- Lua contracts

PROGRAM_DEPTH_MAX: Final = 200
"""The deepest nesting of function calls in a Lua program. Lua's own stack holds 3,900."""

SENT_BYTES_MAX: Final = 2**20
"""The total size of the strings that a Lua program passes to the node at once.

Without it, a program could pass one long string many times.
"""

LUA_BYTES_MAX: Final = 256 * 2**20
"""What one Lua runtime may allocate. Gas ends a program long before: 100 M gas pay for 7 MB."""

SPARE_RUNTIMES_MAX: Final = 64
"""Idle Lua runtimes that are pooled for later calls: more than there are threads, and enough for nested calls.

One takes 90 KB.
"""

SPARE_RUNTIME_BYTES_MAX: Final = 4 * 2**20
"""A Lua runtime with more memory than this isn't returned to the pool."""

PROGRAMS_LOADED_MAX: Final = 64
"""Programs that stay loaded in one Lua runtime."""

SCRIPTS_MAX: Final = 512
"""Translated programs that are cached. One takes 200 KB at most, so all take 100 MB."""

SIGNATURES_MAX: Final = 4_096
"""Functions, events and errors of contracts whose descriptions are cached."""

# --- the txpool of one shard

REFUSED_TRANSACTIONS_MAX: Final = 4_096
"""Dropped transactions whose reasons a shard remembers: about 2 MB."""

FILTER_STORE_BYTES_MAX: Final = 16 * 2**20
"""The size of a slave's filter store: 25,000 filters with a few contracts and topics."""

FILTER_IDLE_MS: Final = 300_000
"""A filter that isn't polled for this long is removed, as in geth."""

ARRIVALS_BYTES_MAX: Final = 16 * 2**20
"""The size of a slave's buffer of accepted transactions, which gateways read: 50,000 transfers, or seconds of full
load."""

ARRIVALS_AFTER_START_MS: Final = 30_000
"""A slave buffers new transactions for this long after its start, because subscribed gateways have yet to
reconnect."""

ARRIVALS_MS: Final = 300_000
"""A slave buffers new transactions for this long after a gateway's last request for them.

Filters must be polled that often, as in geth.
"""

FREE_REPLACEMENTS_MAX: Final = 16
"""Where gas is free, the transaction with one nonce can be replaced this often without a higher price. That is enough
to correct or cancel it, and too few to keep a pool busy."""

# --- the timing of an epoch

BLOCK_TIME_MS: Final = 250
"""The time budget for all payments in one shard's block; light and heavy transactions each have the same budget.

All other shards wait meanwhile. A block full of transfers or token transfers takes less than half. A longer block
interval raises the budget.
"""

PACED_TIME_MS_MAX: Final = 5_000
"""The largest time budget that a long block interval gives to a lane. No block has the gas for more."""

POLLED_EPOCH_MS: Final = 500
"""The shortest block interval at which ethers 5 misses no event, with some margin: it polls every four seconds, and
looks at most ten blocks back."""

RESPONSE_TIMEOUT_MS: Final = 5_000
"""A shard that doesn't respond for longer than this is excluded.

A busy shard reports every second that it is working.
"""

DORMANT_BLOCKS_MAX: Final = 256
"""A dormant shard gets a Commit for one in this many root blocks. So it never lacks more hashes than it can store in
about a millisecond."""

STALL_MS: Final = 10_000
"""A disk or a process that has work, and makes no progress for this long, has stalled.

A failover then fits in 30 s.
"""

RESEND_MS: Final = 1_000
"""A message without an answer is repeated after this time. Messages are lost only when a connection breaks, so there
is no hurry."""

BLOCK_CANDIDATES_MAX: Final = 8_192
"""Transactions of one kind, such as payments, that a block may try. More would not fit in BLOCK_TIME_MS."""

# --- searches

LOG_PAGE_BYTES: Final = 2**20
"""The size of one page of logs from a shard: 10,000 small logs, and so little data that nothing else has to wait."""

SEARCH_PAGE_MS: Final = 500
"""The time budget for one page of a search.

A shard ends the page after the block in which the time runs out, even if it has found nothing.
"""

INDEX_POLL_MS: Final = 1_000
"""How often the indexer polls for new blocks."""

# --- calls and traces

CALL_OUTPUT_BYTES_MAX: Final = 2**20
"""What one eth_call may return. Its gas would pay for five times as much, but many calls run at once."""

SIMULATED_BLOCKS_MAX: Final = 256
"""Blocks of one eth_simulateV1, with those that fill gaps, as in geth."""

SIMULATED_BYTES_MAX: Final = 4 * 2**20
"""The total size of the inputs, outputs and logs of one eth_simulateV1. In JSON, that takes twice as much."""

SMALL_OUTPUT_BYTES_MAX: Final = 4_096
"""The output that each of the calls of a batch may return when they run together.

Larger answers must reserve memory in the gateway, one by one.
"""

STORAGE_ROWS_MAX: Final = 100_000
"""Storage words of one contract, and rows of their history, that a shard reads for a page of debug_storageRangeAt.

A sandbox fetches so many in about half of a trace's default timeout.
"""

CALL_USE_HALF_LIFE_MS: Final = 5_000
"""The half-life of a client's recorded use of the sandboxes by long calls: a few times a call's default timeout."""

LIGHT_USE_MS_MAX: Final = 500
"""While a client's long calls have used less than this, its next calls are assumed to be quick."""

CALLERS_KNOWN_MAX: Final = 1_024
"""Clients whose use of the sandboxes is tracked: twice as many as can wait for one."""

CALLS_WAITING_MAX: Final = 512
"""Calls and searches that wait for a sandbox in one slave: a quarter of a second of ordinary calls."""

OPEN_CALLS_MAX: Final = 16
"""Heavy calls that a gateway has in flight to one slave before it sends further ones to the shards in turn.

By then each sandbox has several queued, and the wait is longer than another slave needs to fetch the state.
"""

KNOWN_ROWS_MAX: Final = 20_000
"""Accounts and storage words that a sandbox keeps, or a gateway for one block: about 10 MB."""

SCANNED_ROWS_MIN: Final = 4
"""Rows in the first page of a scan for a sandbox, which a slave reads without a thread.

So a small block takes one query.
"""

SCANNED_ROWS_MAX: Final = 256
"""Rows in the largest page of a scan for a sandbox: about a millisecond."""

READING_SHARE_PERCENT: Final = 10
"""The share of its time that a slave's event loop may spend on reading for one sandbox: a few thousand rows a
second."""

REMOTE_QUERY_COST_MS: Final = 0.1
"""What one query of a call to another shard costs the slaves.

It is charged like reading time, so a call can send a thousand a second.
"""

QUERY_BYTES_PER_MS: Final = 8_192
"""The bytes of a query to another shard that are charged as one more millisecond.

So a call can read about 20,000 words a second.
"""

ANSWERED_BYTES_PER_MS: Final = 2**19
"""The bytes of a large answer, such as code, that count as a millisecond of a call's time."""

SINGLE_QUERIES_MAX: Final = 8
"""Entries of other shards that one run of a call fetches one by one.

For so few, a reconnaissance run wouldn't pay off.
"""

CALL_PAGE_SLOTS: Final = 32
"""The words that a call reads ahead with each link of a long chain in another shard.

They cost it half as much again as the query alone, so a walk that they don't help loses little.
"""

RECONNAISSANCE_RUNS_MAX: Final = 8
"""Reconnaissance runs of one call, which use placeholders for missing state.

Many proxies take six: two to find them, one for their slots, and three more for what they point to.
"""

RECONNAISSANCE_MS: Final = 500
"""CPU time for all reconnaissance runs of one call. It doesn't count against the call's own timeout."""

PREFETCHED_ENTRIES_MAX: Final = 25_000
"""Accounts and words that the reconnaissance runs of one call may find: more than the default gas cap pays for in one
run."""

PREFETCHED_CODE_BYTES_MAX: Final = 16 * 2**20
"""Prefetching stops once the reconnaissance runs of a call have fetched this much code."""

LENT_AT_ONCE_MAX: Final = 512
"""Accounts and words in one query to a shard. They take some milliseconds of its slave's event loop."""

LENT_CODE_BYTES_MAX: Final = 2**20
"""A shard ends its answer to a query for accounts once that holds this much code."""

# --- development chains

SNAPSHOTS_MAX: Final = 1_000
"""Snapshots to which a development chain can revert."""

STATE_DUMP_BYTES_MAX: Final = 64 * 2**20
"""The size of a state dump that is loaded, as decompressed JSON."""

IMPERSONATED_MAX: Final = 1_000
"""Accounts that are impersonated one by one. There is a switch for all accounts, too."""

MINED_BLOCKS_MAX: Final = 1 << 40
"""Blocks of a development chain. Tests mine to numbers such as 2^32 to see what overflows."""

START_BLOCK_MAX: Final = 10_000
"""Empty blocks with which a chain may begin, unless it is a development chain. Each is made, signed and stored before
the first transaction runs."""

CHOSEN_TIME_S_MAX: Final = 1 << 42
"""The latest time to which a development chain's clock can be set.

That is after the year 100,000, and still fits 64 bits in milliseconds.
"""

SUPPLY_MAX: Final = (1 << 256) - 1
"""The highest sum of all balances. While it fits a word of the EVM, no payment can overflow."""

# --- a network of clusters

RANGE_BLOCKS_MAX: Final = 256
"""Root blocks that a producer signs at once for a follower. Reading them takes 30 ms."""

RANGE_UNSIGNED_MAX: Final = 2_048
"""The most root blocks in one block range.

The signatures that a follower stores can be further apart than RANGE_BLOCKS_MAX, if it has crashed within a range.
"""

SIGNER_CHANGES_PER_ANSWER: Final = 16
"""Signer changes in one answer: root blocks that change the producer, the owner or the members."""

STATE_PAGE_ROWS: Final = 4_096
"""Rows of a shard's state in one answer for snap sync. Reading them takes 0.1 s."""
