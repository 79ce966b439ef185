"""The limits on what clients may ask for, each with its reason."""

from typing import Final

SMALL_RESPONSE_BYTES_MAX: Final = 2**16
"""Answers up to this size don't count towards MEMORY_BUDGET_BYTES. One for each connection takes 128 MB."""

MEMORY_BUDGET_BYTES: Final = 128 * 2**20
"""Memory for large answers that one port is making or sending."""

SHARED_ANSWER_BYTES_MAX: Final = 2**20
"""The largest block that a gateway keeps encoded for all clients: one with 15,000 hashes."""

FILTER_BLOCKS_MAX: Final = 16_384
"""Blocks that one poll of a filter covers. At 50 a second, that is longer than a filter lives without a poll, so even
the rarest polls keep up. The next poll goes on from there."""

REMOVED_LOG_BYTES_MAX: Final = 10_000_000
"""The logs of dropped blocks that a development chain's gateway keeps for filters. One poll returns them all."""

RPC_BODY_BYTES_MAX: Final = 5 * 2**20
"""One request body or WebSocket message, as geth's HTTP port: 19 of the largest transactions in hexadecimal. Together
with the largest answer, it fits in one client's half of MEMORY_BUDGET_BYTES."""

RPC_PUNCTUATION_MAX: Final = 2**20
"""Brackets, commas, quotes and backslashes in one body. Parsing takes its time for these: 0.1 s for this many. A
batch of 1,000 calls has 40,000."""

RPC_DEPTH_MAX: Final = 32
"""Nested lists and objects in a body. A batch of log queries needs six levels."""

RPC_BATCH_MAX: Final = 1_000
"""Requests in a batch, as in geth. Indexers send as many."""

RPC_BATCH_PARALLEL_MAX: Final = 16
"""Requests that run at once, of one batch and of all batches from one network: enough to hide the latency to the
slaves, few enough that other clients don't wait."""

READS_TOGETHER_MAX: Final = 128
"""Reads of a batch that travel together. Their answers have 1 MB at most, like that of one call."""

RECEIPT_WAIT_MS: Final = 500
"""The answer about the receipt of a waiting transaction may wait this long for its block: a few epochs. Otherwise,
libraries would ask again after four seconds."""

SYNC_WAIT_MS: Final = 2_000
"""How long eth_sendRawTransactionSync waits unless the client says otherwise (EIP-7966)."""

PACE_WAIT_MS_MAX: Final = 3_000
"""The chain's `min_epoch_ms` is added to the waits for a receipt, if it is at most this. On a slower chain, a library
loses little by asking again."""

SYNC_WAIT_MS_MAX: Final = 20_000
"""The longest wait that a client can ask for: two thirds of the time for one answer."""

BLOCK_WAITS_MAX: Final = 4_096
"""Requests that wait for blocks: two for each connection, because one client may have only half of them. Each adds a
key to a multi-get after every block."""

NAMED_BLOCK_WAIT_MS: Final = 2_000
"""How long a follower holds a request that names a block beyond its head. It usually lags by a tenth of that."""

NAMED_BLOCK_WAITS_MAX: Final = 1_024
"""Requests that wait for a block that they name. After every block, each only looks into the gateway's memory."""

RPC_RESPONSE_BYTES_MAX: Final = 60_000_000
"""One answer that isn't streamed: four full blocks of call data, with two digits for each byte. It fits in half
of MEMORY_BUDGET_BYTES, which is what one client may use."""

STREAM_BYTES: Final = 16 * 2**20
"""What a streamed answer counts as in MEMORY_BUDGET_BYTES: its pages of the shards' blocks, and its next piece."""

RPC_BATCH_RESPONSE_BYTES_MAX: Final = 25_000_000
"""All answers of a batch, as in geth. Later requests of the batch are refused."""

RPC_BUDGET_PER_SECOND: Final = 100_000
"""What one client may spend each second, in units of jsonrpc.method.Cost: 1,000 calls, or 10,000 transactions in
batches."""

RPC_BUDGET_SECONDS: Final = 2
"""An idle client can save up its budget for this time, and a busy one can spend as much in advance."""

RPC_FREE_VALUES_MAX: Final = 128
"""A body with more JSON values pays one unit for each before it is parsed, even if it has no valid request."""

RPC_PARSING_COST_MAX: Final = 50_000
"""The most that it pays for them, so that every body stays affordable: half a second of the budget."""

RPC_BYTES_PER_UNIT: Final = 1_000
"""Bytes of a large answer that cost one unit. The largest answer costs 60,000 units, a third of what a client can
save up."""

BATCH_PART_BYTES: Final = 2**21
"""A larger batch of signed blocks takes several answers, which pass every proxy."""

TXPOOL_BYTES_MAX: Final = 2**22
"""Waiting transactions that txpool_content can show: 30,000 transfers, which take 20 MB in JSON."""

SUBSCRIPTIONS_MAX: Final = 4_096
"""Subscriptions of all clients of a gateway: two for each connection. One that costs more counts as several."""

SUBSCRIPTIONS_PER_CONNECTION_MAX: Final = 128
"""A page has one for each kind of event that it shows."""

LOG_PAGE_BYTES: Final = 2**18
"""A subscription is told a block's logs in pages of about this size: 400 logs, which take 2 ms to encode."""

FRAGMENT_BYTES: Final = 2**18
"""Longer messages to a WebSocket are sent in parts of this size."""

OVERRIDE_BYTES_MAX: Final = 2**20
"""The code and storage that one call may assume: 16,000 slots, or 21 codes of the largest size."""

SIMULATED_CALLS_MAX: Final = 1_000
"""Calls in one eth_simulateV1. More wouldn't be done in a call's usual time."""

SEARCH_TIME_MS: Final = 20_000
"""After this time, a search begins nothing more. So its refusal arrives within the time for one answer."""

ACCOUNT_PAGE_MAX: Final = 1_000
"""The size of a page of an account's transactions. A request for more gets this many, and the rest of their block."""

LOG_FILTER_ITEMS_MAX: Final = 1_000
"""Recipients in a filter, or alternatives for one topic, as in geth."""

FEE_HISTORY_BLOCKS_MAX: Final = 1_024
"""Blocks of one eth_feeHistory, as in geth. A request for more gets this many."""

FEE_HISTORY_REWARD_BLOCKS_MAX: Final = 128
"""Blocks in one eth_feeHistory that asks for rewards: every receipt of these blocks is read."""

FEE_HISTORY_PERCENTILES_MAX: Final = 100
"""Percentiles of one eth_feeHistory, as in geth."""

PROOF_SLOTS_MAX: Final = 1_024
"""Storage proofs in one eth_getProof, as in geth."""

STORAGE_VALUES_MAX: Final = 1_024
"""Words in one eth_getStorageValues, as in geth."""

STORAGE_RANGE_WORDS_MAX: Final = 4_096
"""Words in one page of debug_storageRangeAt: about 1 MB. A request for more gets this many, and the next key."""
