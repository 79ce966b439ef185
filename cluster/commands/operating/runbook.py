"""The entries of the runbook to which `status` refers. A test checks that each exists."""

from enum import StrEnum


class RunbookEntry(StrEnum):
    """A failure, as the page and the anchor at which the runbook gives its symptom, its cause and its remedy."""

    CHAIN_STOPPED = "docs/runbook/processes.md#the-chain-has-stopped"
    GATEWAY_DOWN = "docs/runbook/processes.md#a-gateway-doesnt-answer"
    PROCESS_DOWN = "docs/runbook/processes.md#a-process-is-down"
    SHARD_DOWN = "docs/runbook/processes.md#a-shard-is-down"
    REPLICA_LAGS = "docs/runbook/processes.md#a-replica-or-a-standby-lags"
    ETCD_MEMBER_DOWN = "docs/runbook/etcd.md#an-etcd-member-is-down"
    STARVATION = "docs/runbook/transactions.md#a-transaction-starves"
    DISK_FULL = "docs/runbook/disks.md#a-disk-fills-up"
    DISK_FAILS = "docs/runbook/disks.md#a-disk-hangs-or-refuses-writes"
    LOG_FAILS = "docs/runbook/disks.md#a-log-isnt-written"
    NO_SPARE_REPLICA = "docs/runbook/hosts.md#the-next-loss-can-stop-the-chain"
    MAJORITY_LOST = "docs/runbook/hosts.md#a-majority-of-the-hosts-is-lost"
    LINK_BROKEN = "docs/runbook/hosts.md#a-link-is-broken"
    CLOCK_IN_DOUBT = "docs/runbook/clocks.md#the-masters-clock-is-in-doubt"
    FOLLOWER_STALLED = "docs/runbook/producer.md#a-follower-has-stalled"
    FOLLOWER_LAGS = "docs/runbook/producer.md#a-follower-lags"
    PRODUCER_NOT_SIGNING = "docs/runbook/producer.md#the-producer-doesnt-sign"
    MEMBER_MISSING = "docs/runbook/members.md#finality-stalls"
    MEMBER_LIED = "docs/runbook/members.md#a-member-has-lied"
    MEMBERS_SPLIT = "docs/runbook/members.md#the-members-are-split"
    CERTIFICATE_EXPIRES = "docs/runbook/keys.md#a-tls-certificate-expires"
    BACKUP_OLD = "docs/runbook/backups.md#there-is-no-recent-backup"
    BACKUP_FAILS = "docs/runbook/backups.md#the-continuous-backup-lags-or-fails"
    BEHIND_BACKUP = "docs/runbook/backups.md#a-cluster-is-behind-its-backup"
    BACKUP_NOT_SET = "docs/runbook/backups.md#a-master-writes-no-backup"
