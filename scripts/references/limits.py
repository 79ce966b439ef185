"""The fixed limits, as Markdown in which each number comes from the constant that enforces it.

A line that is indented further continues the one before it, so that a long row or a paragraph fits here.
"""

from cluster import limits as process
from cluster.access.certificates import PEM_BYTES_MAX
from cluster.access.tokens import TOKEN_CHARACTERS_MAX
from cluster.backups import bucket, patience
from cluster.backups.writer_link import ROUND_MS
from cluster.command_line import keystore
from cluster.command_line.private_keys import NORMALIZED_BYTES_MAX
from cluster.commands.backups import backup_file
from cluster.commands.backups.continuous.read_ahead import FILES_AHEAD
from cluster.commands.backups.continuous.writer import RETRY_MS
from cluster.disk import bounded
from cluster.disk.open_files import FILES_PER_CONNECTION
from cluster.gateway.local_calls import FREE_ROWS
from cluster.gateway.port.scoreboard import FOLLOWERS_MAX
from cluster.hosts import bundle
from cluster.master import backup_supervisor
from cluster.network import source_client
from cluster.network.signing import HEAVY_READ_REST_FACTOR
from cluster.slave.searching.searches import SEARCHES_MAX
from quarkparsec import limits as core
from quarkparsec.chain.genesis.importing import UNPACKED_BYTES_MAX
from quarkparsec.chain.rule_values import CODE_SIZE_LIMIT_MAX
from quarkparsec.codec import json_text
from quarkparsec.crypto.mnemonic import TEST_ACCOUNTS
from quarkparsec.jsonrpc import limits as rpc
from quarkparsec.jsonrpc import rendered_receipts
from quarkparsec.jsonrpc.gateway.solidity_metadata import SOURCE_BYTES_MAX
from quarkparsec.jsonrpc.method import Cost
from quarkparsec.jsonrpc.methods.development.dumps import DUMP_LIMITS
from quarkparsec.maintenance.backups import block_file, retention
from quarkparsec.maintenance.backups.housekeeping import INSPECTION_S
from quarkparsec.maintenance.backups.layout import GROUP_BLOCKS
from quarkparsec.maintenance.backups.verification import CATCH_UP_S
from quarkparsec.network.sources import HOPS_MAX
from quarkparsec.operator_limits import DEFAULT_LIMITS, RESULT_BYTES_MAX, Limits
from references.markdown import unwrapped
from references.units import power, seconds, size, time


def geth_flags() -> str:
    """Return the flags that differ from geth's of the same name."""
    return unwrapped(f"""
        | flag | in geth | here |
        |---|---|---|
        | `--txpool.globalslots` |
            counts executable transactions, and the pool holds `globalqueue` more. The default is 5,120 |
            counts all of one shard, so give it the sum of geth's two |
        | `--txpool.globalqueue` | is room beside `globalslots`. The default is 1,024 | is a part of `globalslots` |
        | `--txpool.accountqueue` | is 64 by default | is {DEFAULT_LIMITS.account_queued:,} |
        | `--txpool.lifetime` | drops only queued transactions, of accounts that have been inactive for that long |
            drops pending ones, too, and counts from each one's arrival |
        | `--rpc.txfeecap` | is 1 ether by default | has no cap by default |
        | `--rpc.evmtimeout` | is 5 s on the clock by default | is {time(DEFAULT_LIMITS.call_time_ms)} of computing |
        | `--history.logs.disable` | takes a value only after `=` |
            also takes the next word, if that is a truth value such as `false` |
        | `--cache.size` | is `--cache`, a number of megabytes for all caches | has a unit, and holds for each slave |
        | `--http.api`, `--ws.api` | each holds for its own server | one alone holds for both, but never widens the
            other's earlier list. `eth` must be among them, and a development chain always has its own methods.
            Without either, all namespaces are served |
        | `--http.corsdomain`, `--ws.origins` | each holds for its own server. By default, no page may use HTTP | one
            alone holds for both, but never widens the other's earlier list. By default, the pages of this machine
            may. Origins have a scheme, and no wildcard within them |
        | `--http.vhosts` | holds for HTTP | holds for WebSockets, too, and always includes `localhost` |
        | `--http.addr`, `--http.port` | hold for HTTP | hold for WebSockets, too |
        | `--rpc.allow-unprotected-txs` | is off by default | is on for the devnet and with `--dev` |
        | `--log.format` | takes `json`, `logfmt` or `terminal` | takes `json` or `text` |
        | `--metrics` | is off by default, and has a port of its own | is on, at `/metrics` of the JSON-RPC port |
        | `--dev` | has one funded account |
            has {TEST_ACCOUNTS}, and [the methods of hardhat and anvil](dev-methods.md) |
    """)


def rate_limiter() -> str:
    """Return a client's budget, and what each request costs."""
    return unwrapped(f"""
        Each client has a budget of {rpc.RPC_BUDGET_PER_SECOND:,} units a second, as a token bucket. `--client-budget`
            changes that. A node that listens on a loopback address has no rate limit by default, unless it trusts a
            proxy.

        A client whose bucket is empty goes into debt, and its next requests wait. Once it owes
            {seconds(rpc.RPC_BUDGET_SECONDS)} of its budget, it gets -32005 `too many requests`.

        Large requests and answers also cost units for their bytes, proportionally fewer under a smaller budget. They
            can use only the upper half of the bucket, so that small requests still get through. If that half is
            empty, the client gets HTTP 503 `too many large …`, and can try again.

        | what | units |
        |---|--:|
        | a method whose [cost](json-rpc.md#methods) is memory, lookup, submit or block |
            {Cost.MEMORY:,}, {Cost.LOOKUP:,}, {Cost.SUBMIT:,}, {Cost.BLOCK:,} |
        | a method whose cost is search, execution or trace | {Cost.SEARCH:,}, {Cost.EXECUTION:,}, {Cost.TRACE:,} |
        | each account or slot that a gateway fetches for a call, beyond {FREE_ROWS:,} | 1 |
        | each {size(rpc.RPC_BYTES_PER_UNIT)} of a large answer | 1 |
        | each JSON value of a body that has more than {rpc.RPC_FREE_VALUES_MAX:,} |
            1, and at most {rpc.RPC_PARSING_COST_MAX:,} for a body |
        | each slot of a proof | {Cost.SEARCH:,} |
        | a proof for a named block | {Cost.TRACE:,} |
        | a request with an invalid token, charged to its IP address | {Cost.EXECUTION:,} |
    """)


def connections() -> str:
    """Return the limits of HTTP, of bodies and of answers."""
    files = process.HTTP_CONNECTIONS_MAX * FILES_PER_CONNECTION
    return unwrapped(f"""
        | what | limit | beyond it |
        |---|---|---|
        | connections, including WebSockets | {process.HTTP_CONNECTIONS_MAX:,} for each gateway process,
            [if it may open {files:,} files](processes.md#many-connections) |
            the client with the most connections loses the one that has been idle longest |
        | connections to the admin port | {process.ADMIN_CONNECTIONS_MAX:,} | as for other connections |
        | time until the first request, including the TLS handshake | {time(process.HTTP_SILENCE_TIMEOUT_MS)} |
            closed |
        | a token | {TOKEN_CHARACTERS_MAX:,} characters | HTTP 400 or 401 |
        | time for sending a body |
            {time(process.HTTP_BODY_TIMEOUT_MS)} for every {size(process.HTTP_BODY_STEP_BYTES)} |
            HTTP 503 with the JSON-RPC error -32002 `request timed out` |
        | time until the answer begins, once the client has closed its side (a half-close) |
            {time(process.HTTP_HALF_CLOSED_MS)} | closed |
        | an idle connection | {time(process.HTTP_KEEPALIVE_MS)} | closed |
        | size of a body | {size(rpc.RPC_BODY_BYTES_MAX)}, as in geth | HTTP 413 |
        | brackets, commas, quotes and backslashes in a body | {rpc.RPC_PUNCTUATION_MAX:,} |
            -32700 `parse error: too many values` |
        | nesting in a body | {rpc.RPC_DEPTH_MAX:,} levels | -32700 `parse error: nested too deep` |
        | requests in a batch | {rpc.RPC_BATCH_MAX:,} | -32600 `batch too large` |
        | requests of one client's batches that run at once | {rpc.RPC_BATCH_PARALLEL_MAX:,} | they wait |
        | time for an answer, also of a whole batch |
            {time(process.HTTP_RESPONSE_TIMEOUT_MS)}, and more with longer timeouts of calls or traces |
            HTTP 503 with that error for each request |
        | time for reading an answer |
            {time(process.HTTP_PIECE_TIMEOUT_MS)} for every {size(process.HTTP_PIECE_BYTES)} | closed |
        | size of one answer | {size(rpc.RPC_RESPONSE_BYTES_MAX)} |
            a block, its receipts and its logs are [streamed](#long-blocks); otherwise -32003 `response too large` |
        | size of all answers of a batch | {size(rpc.RPC_BATCH_RESPONSE_BYTES_MAX)} | -32003 `response too large` |
        | memory for large requests and answers |
            {size(rpc.MEMORY_BUDGET_BYTES)} in total; one client gets half of what is free |
            HTTP 503 `too many large answers at once, try again in a moment` |
    """)


def compression() -> str:
    """Return which answers are compressed."""
    return unwrapped(f"""
        Over HTTP, an answer that is streamed or has more than {size(process.HTTP_UNCOMPRESSED_BYTES_MAX)} comes in
            gzip if the request's `Accept-Encoding` names that, as with most libraries. It then has no
            `Content-Length`. Unlike geth, the gateway doesn't compress shorter answers. It never compresses over a
            WebSocket.
    """)


def long_blocks() -> str:
    """Return which answers are streamed, and the limits of a stream."""
    return unwrapped(f"""
        Every block can be read, however long it is. If the answer may exceed {size(rpc.RPC_RESPONSE_BYTES_MAX)}, the
            gateway streams it, producing each piece as the client reads. Over HTTP, the answer comes in chunks,
            without `Content-Length`. Over a WebSocket, it comes as fragments of one message.

        That holds for `eth_getBlockByNumber`, `eth_getBlockByHash`, `eth_getBlockReceipts`, `debug_getRawBlock`,
            `debug_getRawReceipts`, a single receipt, and the logs of a single block.

        | what | limit |
        |---|---|
        | memory of a stream | counts as {size(rpc.STREAM_BYTES)} of the memory for large answers, and not towards the
            size of a batch's answers |
        | speed of a stream |
            the client's budget: {size(rpc.RPC_BUDGET_PER_SECOND * rpc.RPC_BYTES_PER_UNIT)} a second by default |
        | time | {time(process.HTTP_RESPONSE_TIMEOUT_MS)} for each piece; none for the whole |

        If a shard fails meanwhile, the gateway closes the connection before the answer's end. Ask again.

        If a block has at least {rendered_receipts.TRANSACTIONS_MIN:,} transactions in at least
            {rendered_receipts.SHARDS_MIN} shards, and isn't streamed, the slaves render its `eth_getBlockReceipts`.
            The gateway only joins their pieces.
    """)


def transactions() -> str:
    """Return the limits of transactions, of txpools, and of requests that wait."""
    return unwrapped(f"""
        | what | limit | beyond it |
        |---|---|---|
        | size of a transaction | {size(core.TRANSACTION_BYTES_MAX)} | -32000 `oversized data` |
        | gas of a transaction | `transaction_gas_limit` in the genesis file |
            -32000 `transaction gas limit too high` |
        | a shard's txpool | `--txpool.globalslots`, `--txpool.globalsize` |
            [a transaction of another account gives way](#a-full-txpool), or else -32000 `txpool is full` or
            `transaction underpriced` |
        | one account's transactions in the txpool | any number of executable ones while there is room;
            `--txpool.accountqueue` that wait for an earlier nonce | -32000 `account limit exceeded` |
        | the fee that a transaction offers | `--rpc.txfeecap` |
            -32000 `tx fee (… ether) exceeds the configured cap` |
        | transactions of an account with a delegation (EIP-7702), in a full txpool |
            one. Its other transactions give way to those of ordinary accounts, whatever they offer |
            -32000 `txpool is full` |
        | the lowest fee cap |
            the least to which the base fee can fall: [the lowest or the fixed one](../how-to/rules.md#the-base-fee) |
            -32000 `transaction underpriced` |
        | time in the txpool | `--txpool.lifetime`. The time begins again when the slave restarts, as in geth, but not
            after a split, a move or a failover | dropped |
        | a replacement | must raise fee cap and tip by `--txpool.pricebump`, rounded down but by at least a wei. A
            tip of 0 may stay 0. With free gas, each nonce can be replaced {core.FREE_REPLACEMENTS_MAX:,} times at the
            same price, but a replaced transaction can't come back that way |
            -32000 `replacement transaction underpriced` |
        | transactions that a gateway is admitting | {process.ADMISSION_QUEUE_MAX:,} |
            -32002 `too many transactions are being admitted, try again in a moment` |
        | requests that wait for a receipt |
            {rpc.BLOCK_WAITS_MAX:,} in a gateway process; one client gets half of what is free |
            they are answered without waiting |
        | requests that [wait for a block that they name](json-rpc.md#requests-that-wait) |
            {rpc.NAMED_BLOCK_WAITS_MAX:,} in a gateway process; one client gets half of what is free |
            they are answered without waiting |
        | transactions in `txpool_content` and `txpool_inspect` | {size(rpc.TXPOOL_BYTES_MAX)} |
            -32005 `too many transactions are waiting, ask for those of one sender` |
    """)


def backpressure() -> str:
    """Return for how long a gateway admits transactions after a block."""
    return unwrapped(f"""
        **Backpressure.** A gateway can admit transactions faster than the shards execute them, which would make each
            block longer than the last. So after each block, it admits JSON-RPC batches of transactions for only
            {time(core.BACKPRESSURE_INTAKE_MS)}, for all clients together, though always at least
            {core.BACKPRESSURE_FREE_TRANSACTIONS:,} transactions. If a backlog
            [lengthens the epoch](scheduling.md#the-pace-of-epochs), it admits them for that much longer. Further
            batches wait for the next block, for at most {time(core.BACKPRESSURE_PAUSE_MS)}. A transaction that is
            sent alone never waits. A chain with `--dev` has no backpressure.
    """)


def calls() -> str:
    """Return the limits of calls, traces and proofs."""
    # With these settings, only the factors decide the limits that follow from them.
    probe = Limits(call_time_ms=10**6, trace_time_ms=10**6, trace_bytes=10**6)
    return unwrapped(f"""
        | what | limit | beyond it |
        |---|---|---|
        | gas of an `eth_call` or an estimate | `--rpc.gascap` | it gets this much |
        | computing time of a call | `--rpc.evmtimeout` |
            -32000 `execution aborted (timeout = {DEFAULT_LIMITS.written("rpc.evmtimeout")})` |
        | whole time of a call or a trace, with waiting for its turn, a core and other shards |
            {time(process.CALL_TIMEOUT_MS - process.SILENCE_MS)}. It grows with `--rpc.evmtimeout` and
            `--rpc.tracetimeout`, to at least {probe.call_wait_ms / probe.call_time_ms:g} times the first for a call,
            and {probe.trace_wait_ms / probe.trace_time_ms:g} times the second for a trace |
            -32002 `the call timed out because the cores are busy or a shard is unreachable; …` |
        | return data of a call | {size(core.CALL_OUTPUT_BYTES_MAX)} |
            -32000 `the call returns more than {core.CALL_OUTPUT_BYTES_MAX} bytes` |
        | overrides of a call |
            {size(CODE_SIZE_LIMIT_MAX)} of code for each account; {size(rpc.OVERRIDE_BYTES_MAX)} in total |
            -32602 `code size …, limit {CODE_SIZE_LIMIT_MAX}`, `overrides are too large` |
        | calls and traces that wait in one slave | {core.CALLS_WAITING_MAX:,} |
            the client with the most gets -32002 `too many calls are waiting, try again in a moment` |
        | an `eth_simulateV1` | {core.SIMULATED_BLOCKS_MAX:,} blocks, {rpc.SIMULATED_CALLS_MAX:,} calls,
            {size(core.SIMULATED_BYTES_MAX)} of inputs, outputs and logs | -38026 |
        | words of an `eth_getStorageValues` | {rpc.STORAGE_VALUES_MAX:,} | -38026 `too many slots` |
        | computing time of a trace | `--rpc.tracetimeout`, or a shorter `timeout` | -32000 `execution timeout` |
        | size of the traces from one shard | `--rpc.tracesizecap` |
            -32000 `the trace is larger than {DEFAULT_LIMITS.trace_bytes} bytes` |
        | size of the traces from all shards and blocks | {probe.all_traces_bytes / probe.trace_bytes - 1:.0%} more,
            up to {size(RESULT_BYTES_MAX)}. A `trace_filter` counts the calls that match, with those that `after`
            skips | -32005 `the traces are larger than {DEFAULT_LIMITS.all_traces_bytes} bytes` |
        | a page of `debug_storageRangeAt` | {rpc.STORAGE_RANGE_WORDS_MAX:,} words |
            it gets this many, and `nextKey` |
        | for `debug_storageRangeAt`, the contract's slots in one shard, plus the records of their history |
            {core.STORAGE_ROWS_MAX:,} |
            -32000 `the storage and its history have more than {core.STORAGE_ROWS_MAX} rows …` |
        | slots of an `eth_getProof` | {rpc.PROOF_SLOTS_MAX:,} |
            -32602 `too many slots, at most {rpc.PROOF_SLOTS_MAX}` |
        | age of the block of an `eth_getProof` |
            [`--history.proofs`](proofs.md#what-cant-be-proved), or more on a quiet shard |
            4444 `pruned history unavailable` |
    """)


def searches() -> str:
    """Return the limits of searches, of fee histories, and of contracts' sources."""
    return unwrapped(f"""
        | what | limit | beyond it |
        |---|---|---|
        | time of an `eth_getLogs` or a `trace_filter` | {time(rpc.SEARCH_TIME_MS)} |
            -32005 `the search takes more than {rpc.SEARCH_TIME_MS // 1000} s` |
        | searches under way in one slave | {SEARCHES_MAX:,} |
            -32002 `too many searches are waiting, try again in a moment` |
        | results of an `eth_getLogs` | `--rpc.logcap` |
            -32005 `query returned more than {DEFAULT_LIMITS.log_count} results` |
        | size of its results | `--rpc.logsizecap` |
            -32005 `response size should not greater than {DEFAULT_LIMITS.log_bytes} bytes` |
        | addresses in a filter, or alternatives for one topic | {rpc.LOG_FILTER_ITEMS_MAX:,} |
            -32602 `exceed max addresses`, `exceed max topics` |
        | blocks of an `eth_feeHistory` |
            {rpc.FEE_HISTORY_BLOCKS_MAX:,}; {rpc.FEE_HISTORY_REWARD_BLOCKS_MAX:,} with rewards | it gets this many |
        | percentiles of an `eth_feeHistory` | {rpc.FEE_HISTORY_PERCENTILES_MAX:,} |
            -32602 `over the query limit {rpc.FEE_HISTORY_PERCENTILES_MAX}` |
        | a page of an account's transactions |
            {rpc.ACCOUNT_PAGE_MAX:,} transactions and the rest of their block; {time(rpc.SEARCH_TIME_MS)} |
            a shorter page. If it would be empty, -32005 `no transaction found yet, continue from block …` |
        | texts of a `page_addSources` |
            {process.SOURCE_TEXTS_MAX:,}, of which the sources may take {size(SOURCE_BYTES_MAX)} | an error |
        | sources in a gateway | {process.SOURCES_MAX:,} contracts, {size(process.SOURCES_BYTES_MAX)} |
            -32000 `this gateway has no room for more sources` |
    """)


def websockets() -> str:
    """Return the limits of WebSockets, subscriptions and filters."""
    return unwrapped(f"""
        | what | limit | beyond it |
        |---|---|---|
        | size of a message | {size(rpc.RPC_BODY_BYTES_MAX)}. Beyond its first {size(process.SOCKET_FREE_BYTES)}, it
            needs memory for large requests while it arrives | closed |
        | requests of one WebSocket at the same time | {process.SOCKET_PARALLEL_MAX:,} | they wait |
        | subscriptions of one WebSocket | {rpc.SUBSCRIPTIONS_PER_CONNECTION_MAX:,} |
            -32002 `too many subscriptions` |
        | subscriptions of a gateway process | {rpc.SUBSCRIPTIONS_MAX:,}; one client gets half of what is free. Long
            filters and `transaction` count as several | -32002 `too many subscriptions` |
        | notifications that a client hasn't read |
            {size(process.UNREAD_NOTIFICATION_BYTES_MAX)}, if the memory for large answers has room for them |
            closed |
        | time in which a subscriber reads no logs |
            {time(process.UNREAD_LOGS_MS_MAX)}. Logs are sent as fast as it reads them | closed |
        | logs of later blocks that wait for a subscriber | {size(process.LOG_BACKLOG_BYTES_MAX)} | closed |
        | notifications for one block's logs, if filters of one WebSocket overlap |
            {process.REPEATED_LOGS_MAX:,} more than the block has logs | closed |
        | time to answer a ping, which an idle WebSocket gets every {time(process.SOCKET_PING_MS)} |
            {time(process.SOCKET_PING_MS // 2)} | closed |
        | blocks that one poll of a filter covers |
            {rpc.FILTER_BLOCKS_MAX:,}, which is at least {rpc.FILTER_BLOCKS_MAX // 50 // 60} min at 50 a second |
            the next poll goes on from there |
        | filters | {size(core.FILTER_STORE_BYTES_MAX)} in each slave |
            the client with the most loses the filter that it hasn't polled for the longest time |
    """)


def followers() -> str:
    """Return the limits of followers and of their sources."""
    return unwrapped(f"""
        | what | limit |
        |---|---|
        | one answer of a [source](followers.md#sources) | {size(source_client.ANSWER_BYTES_MAX)}, and
            {time(source_client.ANSWER_TIMEOUT_MS)} beyond any wait for a block. A larger range of blocks comes in
            parts |
        | followers that wait for a block at one gateway process |
            {FOLLOWERS_MAX:,}, and half of that from one network |
        | followers through which a transaction passes to the producer | {HOPS_MAX} |
        | reading old blocks for followers that catch up | 1/{1 + HEAVY_READ_REST_FACTOR} of the master's time |
    """)


def backups() -> str:
    """Return the limits and waits of a continuous backup."""
    return unwrapped(f"""
        | what | limit |
        |---|---|
        | time between two block files | {time(ROUND_MS)}, and none while the writer is behind |
        | a block file | ends with the range that brings it to {size(block_file.FILE_BYTES)} or to
            {block_file.FILE_BLOCKS:,} blocks |
        | a request to S3 | {seconds(bucket.CONNECT_TIMEOUT_S)} to connect, {seconds(bucket.READ_TIMEOUT_S)} of
            silence, {bucket.ATTEMPTS} attempts |
        | the rest after a failure | {time(RETRY_MS)} for blocks. For a full backup, it doubles from
            {seconds(retention.RETRY_S_MIN)} to {seconds(retention.RETRY_S_MAX)} |
        | a writer that reports nothing | is shown as hanging after {time(backup_supervisor.SILENCE_MS)}, and killed
            after {time(backup_supervisor.HANGING_MS)} |
        | the last blocks when the cluster is stopped | {time(backup_supervisor.FINISH_MS)} |
        | the search for lost files | every {seconds(INSPECTION_S)}: the full backups, and the files of about
            {GROUP_BLOCKS:,} blocks before and after the last one |
        | a restore's wait for its place | {seconds(patience.OUTAGE_S)} for each trouble;
            {seconds(patience.FIRST_ANSWER_S)} before the first answer |
        | block files that a restore fetches ahead | {FILES_AHEAD} |
        | `backup --verify`, for a block that another timeline shows as certified | waits {seconds(CATCH_UP_S)} |
        | pruning's wait for a block that isn't stored | until the block is as old as `--backup-wait` |
    """)


def files() -> str:
    """Return the limits of the files that commands read."""
    scrypt_bytes = 128 * keystore.SCRYPT_WORK_MAX  # RFC 7914: a block has 128 × r bytes
    return unwrapped(f"""
        | file | size | work |
        |---|---|---|
        | a key or a password, also a keystore or a cluster's secret | {size(bounded.SECRET.bytes_max)} | scrypt: n ×
            r × p up to {power(keystore.SCRYPT_WORK_MAX)}, which takes {size(scrypt_bytes)}; r and p up to
            {keystore.SCRYPT_FACTOR_MAX}, and r × p up to {keystore.SCRYPT_BLOCKS_MAX:,}; r × p × the salt's bytes up
            to {power(keystore.SCRYPT_SALT_WORK_MAX)}. PBKDF2: {keystore.PBKDF2_ROUNDS_MAX:,} rounds. `dklen`:
            {keystore.USED_KEY_BYTES} to {keystore.DERIVED_KEY_BYTES_MAX}. Up to eight spellings of the password; two
            if it exceeds {size(NORMALIZED_BYTES_MAX)} |
        | a token or a signature |
            {size(bounded.TOKEN.bytes_max)}; a source's token {size(source_client.TOKEN_BYTES_MAX)} | |
        | a contract in Lua | {size(bounded.LUA_SOURCE.bytes_max)} | it must fit a contract's code |
        | a proposal | {size(bounded.PROPOSAL.bytes_max)} | |
        | a list of addresses | {size(bounded.ADDRESS_LIST.bytes_max)} | |
        | certificates or their key | {size(bounded.PEM.bytes_max)}; a gateway's {size(PEM_BYTES_MAX)} |
            OpenSSL reads those for etcd and signers, so they can't be devices, and a pipe has no limit |
        | a note of the node in its data directory | {size(bounded.NOTE.bytes_max)} | |
        | a list of withdrawn tokens | {size(bounded.WITHDRAWALS.bytes_max)} | |
        | JSON, such as `cluster.json`, evidence and proofs | {size(bounded.JSON_TEXT.bytes_max)} |
            [values and depth](#json-in-files-arguments-and-answers) |
        | a genesis file or a dump in its place | {size(bounded.GENESIS_TEXT.bytes_max)} | values and depth, too |
        | a bundle | {size(bundle.INFLATED_BYTES_MAX)} inflated; the cluster's files beside the genesis file
            {size(bundle.SMALL_FILES.bytes_max)} |
            {bundle.ENTRIES_MAX:,} entries, with {size(bundle.HEADER_BYTES_MAX)} of headers each |
        | a backup | any regular file; its genesis file {size(backup_file.BACKUP_GENESIS_BYTES_MAX)}, or
            {backup_file.GENESIS_INFLATION_MAX} times the backup's size up to
            {size(json_text.GENESIS_LIMITS.bytes_max)} |
            it is inflated in pieces of up to {size(core.FRAME_BYTES_MAX)} |
    """)


def json_texts() -> str:
    """Return the limits of JSON texts other than requests."""
    genesis, usual = json_text.GENESIS_LIMITS, json_text.USUAL_LIMITS
    return unwrapped(f"""
        A JSON text is refused before it is parsed if it is nested more than {json_text.DEPTH_MAX:,} levels deep, or
            exceeds these limits. The node counts its values by its commas and opening brackets.

        | text | size | values |
        |---|---|---|
        | a genesis file | {size(genesis.bytes_max)}; {size(UNPACKED_BYTES_MAX)} if it comes compressed |
            {genesis.values_max:,}, or one for every {json_text.BYTES_PER_VALUE} bytes if that is more |
        | a dump for `anvil_loadState` | {size(DUMP_LIMITS.bytes_max)} once it is inflated |
            {DUMP_LIMITS.values_max:,} |
        | an answer of a source | {size(source_client.ANSWER_BYTES_MAX)} |
            {source_client.ANSWER_LIMITS.values_max:,} |
        | any other, such as evidence, `cluster.json` and typed data | {size(usual.bytes_max)} |
            {usual.values_max:,} |
    """)


def development() -> str:
    """Return the limits of a development chain."""
    return unwrapped(f"""
        | what | at most |
        |---|---|
        | all balances together | below {power(core.SUPPLY_MAX + 1)} wei, so that no payment overflows. A refusal
            names the greatest balance that is possible; {power((core.SUPPLY_MAX + 1) // 2)} works |
        | the clock | {power(core.CHOSEN_TIME_S_MAX)} seconds |
        | blocks | {power(core.MINED_BLOCKS_MAX)} |
        | snapshots | {core.SNAPSHOTS_MAX:,}; then the oldest is forgotten |
        | transactions of a reorg | {rpc.RPC_BATCH_MAX:,} |
        | removed logs that a gateway keeps | {size(rpc.REMOVED_LOG_BYTES_MAX)}. A filter that would miss one is
            forgotten, and a subscriber is disconnected |
        | accounts that are impersonated one by one | {core.IMPERSONATED_MAX:,} |
        | a dump for `anvil_loadState` |
            a request of {size(rpc.RPC_BODY_BYTES_MAX)}, and {size(DUMP_LIMITS.bytes_max)} once it is unpacked |
    """)
