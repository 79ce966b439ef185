"""The limits of the processes, on sockets, files, threads and waiting, each with its reason.

These are the ones that clients meet or that several modules share. An inner limit of one module stands in that
module. Those on which decisions depend are in quarkparsec/limits.py.
"""

from typing import Final

# --- between processes

CONNECTION_REQUESTS_MAX: Final = 65_536
"""Requests in flight on one connection. Further requests wait at the sender."""

CONNECTION_BUFFER_BYTES_MAX: Final = 64 * 2**20
"""Unsent bytes on one connection. A peer that doesn't read is disconnected."""

GATHERED_BYTES_MAX: Final = 2**16
"""The bytes of frames that are coalesced into one write. More are written at once, so that a slow peer is noticed."""

UNREAD_BYTES_MAX: Final = 2**20
"""With this many unsent bytes on a connection, answers wait until the peer reads: a few milliseconds."""

HANDSHAKE_TIMEOUT_MS: Final = 5_000
"""The time from the connection to the end of the handshake."""

BEAT_MS: Final = 500
"""The heartbeat interval of each end of a connection."""

SILENCE_MS: Final = 3_000
"""The heartbeat timeout. A peer that has sent nothing for this long is disconnected: it hangs, its machine is off, or
the network is cut. A live process may get no CPU for a second."""

HANDSHAKES_MAX: Final = 128
"""Unauthenticated connections per port: a cluster of 64 slaves connects at once. One more closes another one
(wire/connection_limiter.py), so a real peer gets in as long as it is faster than 128 others."""

REQUEST_TIMEOUT_MS: Final = 10_000
"""A process that doesn't answer a request within this time is considered unreachable."""

CALL_TIMEOUT_MS: Final = 28_000
"""How long a gateway waits for a call or a trace. The slave times out first, and a hanging slave is detected by its
missing heartbeats."""

RECONNECT_DELAY_MS: Final = 200
"""Between two attempts to reach a process that is down. A restart takes about a second."""

MASTER_RESTART_MS: Final = 5_000
"""How long a request waits for a master that is down. A restart takes about a second, and another master takes over
in two or three. Wallets needn't notice it."""

# --- several masters

LEASE_RENEWAL_MS: Final = 500
"""How often a master renews its lease, and a gateway asks for how long it holds. Three failures in a row end it."""

ETCD_ATTEMPT_MS: Final = 500
"""An etcd member that hasn't answered by then may be down, so the next one is asked."""

ETCD_TIMEOUT_MS: Final = 2_000
"""How long a standby master waits for any etcd member. etcd elects a new leader in about a second."""

HOST_CHANGE_MS: Final = 60_000
"""How long a host that joins or retires tries each step. etcd changes its members only once all others have been
connected for five seconds."""

# --- processes on one machine

START_TIMEOUT_MS: Final = 60_000
"""The time from the start, or its last progress, until every slave is connected: seconds, or a replay after a power
cut."""

START_WAIT_MS: Final = 20_000
"""How long a request waits for a master or a shard that is starting: two thirds of the time for one answer."""

COPY_TRIES_MAX: Final = 100
"""Attempts to copy a database while compactions still change it. A busy database replaces files many times a second,
and an attempt takes milliseconds."""

# --- disks

DISK_CHECK_MS: Final = 500
"""How often a process checks whether its disk has free space again, or a damaged database was replaced."""

# --- the gateway

ADMISSION_QUEUE_MAX: Final = 20_000
"""Transactions that wait for their shard to accept them: five seconds' worth."""

ADMISSION_BATCH_MAX: Final = 256
"""Transactions given to a thread at once: 12 ms of sender recovery."""

ADMISSION_MESSAGE_WANTED: Final = 16
"""A batch takes already queued transactions until it has this many for each slave. A message costs both ends as much
as five transactions in it."""

ADMISSION_INLINE_BYTES_MAX: Final = 6_000
"""Fewer bytes of transactions are decoded on the event loop, in 3 ms at most. A thread would cost more than it
saves."""

ADMISSION_THREADS: Final = 2
"""Sender recovery runs outside the interpreter lock. More threads than cores gain nothing."""

ROOT_BLOCK_CACHE_MAX: Final = 1_024
"""Root blocks that a gateway caches: what fee histories and log queries usually ask for."""

LARGE_PIECE_BYTES: Final = 2**17
"""A gateway decodes answers larger than this in a thread. Smaller ones take 20 ms at most."""

LARGE_PIECES_MAX: Final = 16
"""Answers that may wait for that thread, with a few megabytes each."""

HEAVY_QUERIES_MAX: Final = 16
"""Queries that may wait for a thread in one shard: as many as a batch asks at once. Each takes up to 0.5 s."""

LARGE_VIEW_ITEMS: Final = 500
"""A gateway formats answers with more transactions and logs than this in a thread. Smaller ones take 15 ms at
most."""

PLAIN_HEAD_BYTES_MAX: Final = 2_048
"""The longest HTTP request head for the fast path; longer ones are left to aiohttp. Those of browsers have 700
bytes."""

PLAIN_HEADS_MAX: Final = 1_024
"""The parsed HTTP request heads that a port caches. Those of one client library differ only in the length of the
body."""

UNCOLLECTED_CONNECTIONS_MAX: Final = 5_000
"""aiohttp leaves broken connections behind as reference cycles, and our processes hardly ever search for old ones. So
a port does after this many connections. Otherwise, a million malformed requests take 300 MB."""

CONTRACT_FILTER_RETRY_MS: Final = 1_000
"""A gateway asks the master for its filter of contracts at most this often. The filter may have megabytes."""

HTTP_SILENCE_TIMEOUT_MS: Final = 10_000
"""The time from accepting a connection to its first complete request head."""

HTTP_BODY_TIMEOUT_MS: Final = 10_000
"""The time from a request's head to the end of its body, and as much again for each HTTP_BODY_STEP_BYTES that have
come."""

HTTP_BODY_STEP_BYTES: Final = 2**20
"""The bytes for which a body gets HTTP_BODY_TIMEOUT_MS again. So a body of any size must come at 100 KB a second."""

HTTP_READ_BYTES: Final = 2**16
"""The size of one read from a connection, which then waits for its handler to take that much of a body. Only the
handler counts a body towards MEMORY_BUDGET_BYTES, and a busy port reads from all its connections before any handler
runs."""

SOCKET_READ_BYTES: Final = 2**18
"""The size of one read from a WebSocket, as much as asyncio takes by itself. These bytes are counted as they
arrive."""

HTTP_HALF_CLOSED_MS: Final = 5_000
"""The time for an answer once the client has closed its side of the connection. It may still read, or have left:
TCP doesn't tell which. This is longer than a call may usually run, and than a receipt takes."""

HTTP_RESPONSE_TIMEOUT_MS: Final = 30_000
"""The time for one answer, including a whole batch of calls. It grows with the operator's timeouts."""

HTTP_PIECE_BYTES: Final = 2**18
"""Answers are sent in pieces of this size. A client that reads gets each piece at once."""

HTTP_UNCOMPRESSED_BYTES_MAX: Final = 2**20
"""Longer answers are compressed for a client that asks. Shorter ones reach a nearby client sooner as they are."""

HTTP_PIECE_TIMEOUT_MS: Final = 5_000
"""A client that takes longer for a piece is disconnected: it reads less than 50 KB a second."""

HTTP_KEEPALIVE_MS: Final = 120_000
"""How long an idle connection stays open, as in geth."""

HTTP_DRAIN_MS: Final = 5_000
"""A gateway that stops waits this long for running requests: half of the time until it is killed."""

SOCKET_DRAIN_MS: Final = HTTP_DRAIN_MS - 1_000
"""How long a WebSocket's requests may finish at a stop. It needs time for the closing handshake afterwards."""

HTTP_LINGER_MS: Final = 1_000
"""If a request is refused before its body has ended, the client may keep sending for this long. Otherwise it would
never read the answer."""

HTTP_CONNECTIONS_MAX: Final = 2_048
"""Connections of one gateway process to its public port, with WebSockets. One that is idle takes about 5 KB, and one
that sends can take HTTP_READ_BYTES. They never take more than half of the files that the process may open."""

HTTP_BACKLOG_MAX: Final = HTTP_CONNECTIONS_MAX
"""Connections that wait to be accepted, for each process of a port, as far as `net.core.somaxconn` allows. The system
ignores further ones, whose clients try again after a second."""

OPEN_FILES: Final = 16_384
"""What each process asks the system for. The usual 1,024 are too few for that port, or for dozens of databases."""

ADMIN_CONNECTIONS_MAX: Final = 32
"""Connections to the admin port: there are few operators."""

SOCKET_PARALLEL_MAX: Final = 32
"""Requests of one WebSocket that run at once. Meanwhile, no more are read."""

SOCKET_FREE_BYTES: Final = 2**20
"""What a WebSocket may have sent of its next messages. More counts towards the memory for large requests and answers,
and if that is full, the client is disconnected."""

SOCKET_PING_MS: Final = 30_000
"""How often an idle WebSocket gets a ping. If the answer takes half as long, the client is disconnected."""

ARRIVALS_POLL_MS: Final = 20
"""How often a gateway polls the slaves for new transactions, while a client is subscribed to them."""

WATCH_MS_MIN: Final = 10
"""The shortest polling interval for something that a client watches, used just after it has changed. The stages of a
transaction are short."""

WATCH_MS_MAX: Final = 500
"""The longest polling interval for something that a client watches, reached while it doesn't change."""

ACTIVITY_PAUSE_MS: Final = 50
"""The minimum interval between two activity reports. Nobody could follow more on a screen."""

QUERY_PAUSE_MS: Final = 10
"""The pause after each query to a shard on behalf of watching clients: 30 times as long as a small query takes."""

ACTIVITY_GLANCED_BLOCKS: Final = 4
"""How many of an activity report's latest blocks are summarised by the shards. Only a busy chain has more."""

HISTORY_GLANCED_BLOCKS: Final = 12
"""Blocks that are summarised for a page that has just been opened: as many as it has rows."""

GLANCE_TIMEOUT_MS: Final = 1_000
"""After this time, blocks are reported without a shard's summary of them."""

CENSUS_REST_RATIO: Final = 20
"""A count of accounts pauses for this multiple of the time that a shard took for a full answer, so it slows down on a
busy chain."""

CENSUS_SLICE_MS: Final = 1_000
"""A count of accounts starts at most this often, and a long one checks this often whether it still has
subscribers."""

HISTORY_PAUSE_MS: Final = 250
"""Between two readings of the recent past for the page. One takes some 10 ms, and anybody may ask for it."""

SOURCES_MAX: Final = 2_000
"""Contracts whose sources a gateway keeps. It looks at all their sizes before it adds one."""

SOURCES_BYTES_MAX: Final = 64 * 2**20
"""The total size of those sources. Anybody can add sources, and must not fill the disk."""

SOURCE_TEXTS_MAX: Final = 2_000
"""Files among which a contract's sources are looked for: a large project with its libraries."""

NOTIFICATION_RETRY_MS: Final = 100
"""How often a gateway retries a subscription's notifications while their shard is unreachable."""

NOTIFICATION_BYTES_AT_ONCE: Final = 2**20
"""After writing so many bytes of notifications, which takes about a millisecond, a gateway does something else for as
long."""

UNREAD_NOTIFICATION_BYTES_MAX: Final = 16 * 2**20
"""Notifications that wait for one WebSocket: 20,000 logs. geth's limit is 20,000 notifications."""

UNREAD_LOGS_MS_MAX: Final = 30_000
"""How long the next page of logs waits for a client that doesn't read: as long as between two pings."""

LOG_BACKLOG_BYTES_MAX: Final = 32 * 2**20
"""How far a subscriber may fall behind, in the pages of later blocks: 50,000 logs. All subscribers share these pages,
so this also limits their memory."""

REPEATED_LOGS_MAX: Final = 100_000
"""Notifications for one WebSocket beyond the number of logs in their block, because its filters overlap: 60 MB."""

UNREAD_POLL_MS: Final = 10
"""How often the gateway checks whether a client has read a long answer."""

UNREAD_REVIEW_MS: Final = 1_000
"""How often the gateway checks which notifications a client has read, to release their share of the memory budget."""

CLIENTS_MAX: Final = 4_096
"""Clients whose budgets are tracked. A forgotten client starts with a full budget."""

# --- operators

REQUESTED_BLOCK_MS: Final = 180_000
"""A split or a spreading that no block has begun by then is given up. Neither can be undone, so neither may begin
long after its reason has gone. One step of an epoch may take two minutes."""

SLOW_BLOCK_MS: Final = 10_000
"""After so long, the status says what a split or a spreading waits for. Both usually begin with the next block."""

REPORT_MS: Final = 1_000
"""How often each process reports to the leading master. Operators notice an absence within a few seconds."""

SCRAPE_WAIT_MS: Final = 1_000
"""A process that hasn't sent its metrics by then is shown as down. That usually takes a millisecond."""

SCRAPE_RELAY_MS: Final = SCRAPE_WAIT_MS // 2
"""How long the master waits for the metrics of others. Its own answer must still be in time."""

# --- moving shards

COPIED_ROWS_BYTES: Final = 2**20
"""Rows that are read and sent at once: about 10 ms of one core at each end."""

COPIED_BLOCKS_BYTES_MAX: Final = 4 * 2**20
"""Blocks or waiting transactions that are sent at once. With one more block of 7.5 MB, they still fit in a frame."""

SNAPSHOTS_MAX: Final = 8
"""The copies of shards that a slave serves at the same time. Each keeps its database from deleting old data."""

BACKUP_SNAPSHOTS_MAX: Final = SNAPSHOTS_MAX // 2
"""The snapshots that a backup uses at each slave. The others are left to moves and replicas."""

FOLLOW_INTERVAL_MS: Final = 50
"""How often a shard's copy that has nearly caught up polls for new blocks: about once an epoch."""

# --- JSON-RPC

QUICK_CALL_MS: Final = 10
"""The CPU time of a call is measured once it has taken so long."""

QUICK_READS_MAX: Final = 64
"""A call that has read no more single rows than this doesn't count as long for the time that they took."""

LONG_CALL_MS: Final = 100
"""Twenty times an ordinary call. A call that takes longer is a long one, and is checked at this interval."""

LONG_COMPUTING_MS: Final = 80
"""The CPU time that a call uses within LONG_CALL_MS on idle cores. A call that has used less, and isn't waiting for
data, is only slow because the cores are busy. It counts as quick, and keeps its priority."""

STARVING_MS: Final = 20
"""A call starves if it is ready to run, but has got less CPU time since the last check."""

CALL_GRACE_MS: Final = 500
"""Extra time for code that doesn't check the clock, such as a slow precompiled contract. After that, its process is
killed."""

SANDBOXES_MAX: Final = 4
"""Calls and searches that run at once in one slave: three for one client, and one that is reserved for others."""

LONG_CALLS_MAX: Final = 3
"""How many of them may be long; one client may have two. The remaining sandbox is for quick calls."""

SANDBOX_MEMORY_BYTES_MAX: Final = 384 * 2**20
"""The memory that the usual gas cap can pay for, in addition to the EVM and full caches."""

FORK_ORDER_BYTES: Final = 32
"""The length of every order to the fork server. It separates the orders in a stream, each with its own socket."""

SCANNED_BYTES_MAX: Final = 2**20
"""Bytes in one answer to a scan, which limits large rows."""

SANDBOX_READ_TIMEOUT_MS: Final = 1_000
"""How long a call in a sandbox waits for data from another shard or the master, which may be unreachable."""

THREAD_STACK_BYTES: Final = 16 * 2**20
"""Contracts that call each other as deeply as they may need 1.5 MB. The default depends on `ulimit -s`."""
