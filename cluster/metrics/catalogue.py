"""Every metric: its name, its kind, its meaning and its labels.

Label values are names of processes, shard ids, and text from this project's code. No client can add one.

Whatever a process counts has the label `process`, and begins at 0 with that process. Each event is counted by one
process only, so the sum over all of them is right whoever leads.

Samples travel by name, and a gateway leaves out those that it doesn't know. So a later version may add metrics. If it
changes the labels or the buckets of one, it must also change its name.
"""

from enum import Enum
from typing import Final, Literal

from quarkparsec.wire.health import Measurement

BUCKETS_S: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
"""The upper bounds in all histograms: from a cached read to the time after which a process is considered lost."""


class Metric(Enum):
    """A metric, named as in Prometheus."""

    def __init__(
        self, kind: Literal["counter", "gauge", "histogram"], labels: str, meaning: str
    ) -> None:
        self.kind: Final = kind
        self.labels: Final = tuple(labels.split())
        self.meaning: Final = meaning

    @property
    def full_name(self) -> str:
        """The name in Prometheus."""
        return f"quarkparsec_{self.name.lower()}"

    def at(self, value: float, *labels: object) -> Measurement:
        """Return a sample of this metric with `value` and `labels`."""
        return Measurement(self.name, tuple(map(str, labels)), float(value))

    # --- the chain
    CHAIN_UP = "gauge", "", "1 if a master leads, answers, and accepts new work."
    HOSTS = "gauge", "", "How many hosts the processes of the cluster are on."
    SURVIVABLE_HOSTS = "gauge", "", "How many hosts may be lost now, whichever they are."
    SURVIVABLE_ZONES = "gauge", "", "How many zones may be lost. A host without one is its own."
    BLOCK_NUMBER = "gauge", "", "The latest block that this gateway has received."
    BLOCK_TIMESTAMP_SECONDS = "gauge", "", "Its time. An idle chain may make no blocks."
    BASE_FEE_WEI = "gauge", "", "Its base fee."
    SHARDS_WITH_WORK = "gauge", "", "Shards with transactions that the next epoch can include."
    CLOCK_WARNING = "gauge", "", "1 while the leading master's clock and the chain disagree."
    CLOCK_AHEAD_SECONDS = "gauge", "", "That clock minus the chain's time."

    # --- the network
    FOLLOWING = "gauge", "", "1 if this cluster follows another one, and 0 if it produces."
    NETWORK_TROUBLE = "gauge", "", "1 if a producer doesn't sign, or a follower is stuck."
    FOLLOWERS = "gauge", "process", "Clusters that have lately asked this gateway for blocks."
    FOLLOWER_LAG_BLOCKS = "gauge", "", "Blocks that a follower lacks, according to its source."
    FOLLOWER_SYNCING = "gauge", "", "1 if a follower has been behind for a few seconds."
    FOLLOWER_PAUSED = "gauge", "", "1 while its operator has paused a follower."
    SOURCES_USABLE = "gauge", "", "A follower's sources that answer with valid data."
    LOST_BLOCKS = (
        "gauge",
        "",
        "Blocks of this cluster that a later producer has replaced, as far as is known.",
    )
    PRODUCER_LIED = "gauge", "", "1 if a follower has stopped with evidence against the producer."

    # --- the members, on a chain that has some
    FINALIZED_BLOCK = "gauge", "", "The last block that the members have certified."
    UNFINALIZED_BYTES = "gauge", "", "Estimated size of later blocks and states, in one replica."
    MEMBERS_THRESHOLD = "gauge", "", "How many members must sign a block."
    MEMBER_SIGNING = "gauge", "member", "0 if a member hasn't signed a block within five seconds."
    MEMBER_LIED = (
        "gauge",
        "member",
        "1 if there is evidence that a member has signed two histories.",
    )

    # --- epochs
    EPOCH_SECONDS = "histogram", "process", "Time from the opening of an epoch to its commit."
    EPOCH_PHASE_SECONDS = "histogram", "process phase", "Time of the phases of committed epochs."
    EPOCHS_ABORTED_TOTAL = "counter", "process", "Attempts at an epoch that lost a shard."

    # --- transactions
    TRANSACTIONS_TOTAL = "counter", "process lane", "Committed transactions."
    TICKETS_TOTAL = "counter", "process ending", "Transactions that lane 2 has tried."
    TICKET_RETRIES_TOTAL = "counter", "process", "Runs and attempts that lane 2 has repeated."
    RERUNS_TOTAL = "counter", "process cause", "Runs of transactions that didn't get into a block."
    TICKET_CAUSES_TOTAL = "counter", "process cause", "Why attempts took tickets, not sums."
    UNPAID_SECONDS_TOTAL = "counter", "process", "Time that transactions have cost without paying."
    EXECUTION_FAULTS_TOTAL = "counter", "process", "Bugs and memory errors that shards have met."
    POOL_TRANSACTIONS = "gauge", "process shard state", "Waiting transactions: pending or queued."
    POOL_FULL_RATIO = "gauge", "process shard", "How full a pool is, by number or by size."
    POOL_WAIT_SECONDS = "gauge", "process shard", "Longest wait of a transaction that could run."

    # --- shards
    SHARD_UP = "gauge", "shard slave", "1 if a shard takes part in the epochs."
    SHARD_TRANSACTIONS_TOTAL = "counter", "process shard", "Transactions in a shard's blocks."
    SHARD_GAS_TOTAL = "counter", "process shard", "Gas that a shard's blocks have used."
    SHARD_CPU_SECONDS_TOTAL = "counter", "process shard", "CPU time of its lanes and seals."
    REPLICA_UP = "gauge", "shard slave", "1 if a replica leads or follows."
    REPLICA_LAG_BLOCKS = "gauge", "shard slave", "Blocks that a working replica lacks."
    STANDBY_LAG_BLOCKS = "gauge", "process", "Blocks that a master lacks."

    # --- spreading an existing contract
    SPREADING = "gauge", "stage", "1 while a contract is being spread: copying or clearing."
    SPREADING_PERCENT = "gauge", "", "The progress of that stage; 0 if there is none."

    # --- disks
    DATABASE_BYTES = "gauge", "process shard", "Size of a replica, without its latest writes."
    DISK_FREE_BYTES = "gauge", "process", "Free space on the disk with the data of a process."
    DISK_SIZE_BYTES = "gauge", "process", "Size of that disk."

    # --- maintenance
    BACKUP_TIMESTAMP_SECONDS = (
        "gauge",
        "",
        "Up to when the chain is backed up; 0 without a backup.",
    )
    BACKUP_LAG_SECONDS = "gauge", "", "Age of the oldest block that a continuous backup lacks."
    BACKUP_FAILING = "gauge", "", "1 if a continuous backup has failed, stopped, or has a gap."
    CERTIFICATE_EXPIRY_SECONDS = "gauge", "process", "When its certificate expires; 0 without TLS."
    PRODUCER_KEY_MISSING = "gauge", "process", "1 if a master lacks the key of the producer."

    # --- processes
    ENGINE_INFO = "gauge", "process engine", "1, with the interpreter of a slave: native or plain."
    PROCESS_UP = "gauge", "process kind", "1 if a process answers. Missing if that is unknown."
    PROCESS_STALLED = "gauge", "process kind", "1 if a process or its disk makes no progress."
    LOG_FAILING = "gauge", "process", "1 if a process can't write its log."
    PROCESS_LEADS = "gauge", "process kind", "1 for the leading master, and for etcd's leader."
    PROCESS_START_TIME_SECONDS = "gauge", "process", "When a process was started."
    PROCESS_CPU_SECONDS_TOTAL = "counter", "process", "CPU time, without that of its sandboxes."
    PROCESS_RESIDENT_MEMORY_BYTES = "gauge", "process", "Memory, without that of its sandboxes."
    PROCESS_OPEN_FDS = "gauge", "process", "Open files and sockets."
    PROCESS_MAX_FDS = "gauge", "process", "The limit on open files and sockets."
    SLAVE_DISCONNECTS_TOTAL = "counter", "process slave", "How often a master has lost a slave."

    # --- JSON-RPC on the public port
    RPC_REQUESTS_TOTAL = "counter", "process method", "Requests, also those inside batches."
    RPC_ERRORS_TOTAL = "counter", "process code", "Errors in answers, by their JSON-RPC code."
    CALLS_TOTAL = (
        "counter",
        "process place",
        "Calls, estimates and simulations, by where they ran: in the `gateway`, or in a slave's `sandbox`.",
    )
    RPC_SECONDS = "histogram", "process", "Time to answer a request, or a whole batch."
