# What an operator must not miss. Every gateway reports the whole cluster, so `max without (instance)` counts it once.
groups:
  - name: quarkparsec
    rules:
      - alert: GatewayUnreachable
        expr: up{job=~"quarkparsec.*"} == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The gateway at {{ $labels.instance }} doesn't answer"
          runbook: docs/runbook/processes.md#a-gateway-doesnt-answer
          description: >-
            Wallets can't use it, and if it runs in the master's process, the chain has stopped. Check its host and its
            log, and restart it. If wallets do reach it, check --no-metrics and --http.vhosts.

      - alert: ChainDown
        expr: max without (instance) (quarkparsec_chain_up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "No master leads, or it accepts no new work"
          runbook: docs/runbook/processes.md#the-chain-has-stopped
          description: >-
            `quarkparsec status` says why. Start the masters and the etcd members that are down, or make room on
            the master's disk.

      # A follower makes no blocks of its own.
      - alert: ChainStalled
        expr: >-
          max without (instance) (min_over_time(quarkparsec_shards_with_work[1m])) > 0
          and max without (instance) (changes(quarkparsec_block_number[1m])) == 0
          unless max without (instance) (quarkparsec_following) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Transactions wait, but no block is committed"
          runbook: docs/runbook/processes.md#the-chain-has-stopped
          description: >-
            Read the leading master's log, and check whether its disk hangs. Then restart it.

      # A cluster that has handed the chain over may still have transactions in its pools.
      - alert: TransactionStarves
        expr: >-
          max by (job, shard) (quarkparsec_pool_wait_seconds) >= 30
          unless on (job) max by (job) (quarkparsec_following) == 1
        labels: {severity: critical}
        annotations:
          summary: "A transaction in shard {{ $labels.shard }} could run, but has waited for {{ $value | humanizeDuration }}"
          runbook: docs/runbook/transactions.md#a-transaction-starves
          description: >-
            `quarkparsec status` names it, and any shard that is down. Otherwise check the load of the hosts, and
            spread it with `quarkparsec reshard` and `quarkparsec rebalance`.

      - alert: ClockInDoubt
        expr: max without (instance) (quarkparsec_clock_warning) == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The master's clock and the chain's time disagree"
          runbook: docs/runbook/clocks.md#the-masters-clock-is-in-doubt
          description: >-
            A producer goes on with the chain's time, and a follower may wait. `quarkparsec status` says more. Set the
            clock, or run `quarkparsec confirm-clock` if it is right.

      # It goes on firing while a master restarts.
      - alert: ProducerLied
        expr: max without (instance) (max_over_time(quarkparsec_producer_lied[1m])) == 1
        labels: {severity: critical}
        annotations:
          summary: "The producer has signed an invalid block, or two blocks of one number"
          runbook: docs/runbook/producer.md#the-producer-has-lied
          description: >-
            This follower stays at its last good block. `quarkparsec status` names the file with the evidence, which
            `quarkparsec verify` checks on any node. Tell the chain's other users.

      - alert: MemberLied
        expr: max without (instance) (max_over_time(quarkparsec_member_lied[1m])) == 1
        labels: {severity: critical}
        annotations:
          summary: "The member {{ $labels.member }} has signed two histories"
          runbook: docs/runbook/members.md#a-member-has-lied
          description: >-
            Its key may be stolen. `quarkparsec status` names the file with the evidence, which `quarkparsec verify`
            checks. Tell the other members, and replace that key.

      - alert: FinalizedStandsStill
        expr: >-
          sum by (job) (max without (instance) (quarkparsec_member_signing)) < max by (job) (quarkparsec_members_threshold)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Too few members sign, so no block is certified"
          runbook: docs/runbook/members.md#finality-stalls
          description: >-
            Blocks go on, but bridges and exchanges wait. MemberMissing and `quarkparsec status` say who doesn't sign.

      - alert: UnfinalizedBlocksTakeDisk
        expr: max without (instance) (quarkparsec_unfinalized_bytes) > 2^30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Blocks and states that aren't finalized take {{ $value | humanize1024 }}B in each replica"
          runbook: docs/runbook/members.md#finality-stalls
          description: >-
            Nothing after the finalized block is pruned. Bring the missing members back, or enlarge the disks.

      - alert: MemberMissing
        expr: max without (instance) (quarkparsec_member_signing) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The member {{ $labels.member }} doesn't sign"
          runbook: docs/runbook/members.md#finality-stalls
          description: >-
            Ask its operator to run `quarkparsec status` there, which says why.

      - alert: BlocksLost
        expr: max without (instance) (max_over_time(quarkparsec_lost_blocks[1m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A later producer has replaced this cluster's last blocks"
          runbook: docs/runbook/producer.md#a-cluster-has-orphaned-blocks
          description: >-
            The cluster shows no blocks any more. Stop it, run `quarkparsec rewind`, and follow the new producer.

      - alert: ProducerNotSigning
        expr: >-
          max without (instance) (quarkparsec_network_trouble) == 1
          and max without (instance) (quarkparsec_following) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The producer doesn't sign its blocks"
          runbook: docs/runbook/producer.md#the-producer-doesnt-sign
          description: >-
            No follower gets them. `quarkparsec status` says whether the key is missing, or why the producer doubts
            that its history is the only one.

      # An average, because a source that sends rubbish counts as usable for a moment at each new attempt.
      - alert: FollowerHasNoSource
        expr: >-
          max without (instance) (avg_over_time(quarkparsec_network_trouble[1m])) > 0.5
          and max without (instance) (quarkparsec_following) == 1
          unless max without (instance) (max_over_time(quarkparsec_follower_paused[1m])) == 1
          unless max without (instance) (max_over_time(quarkparsec_producer_lied[1m])) == 1
          unless max without (instance) (max_over_time(quarkparsec_lost_blocks[1m])) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The follower has no usable source"
          runbook: docs/runbook/producer.md#a-follower-has-stalled
          description: >-
            Its answers grow old, and it can't forward transactions. `quarkparsec status` says what is wrong with
            each source, or with a clock. Mend that, or add another source with --follow.

      - alert: FollowerPaused
        expr: max without (instance) (quarkparsec_follower_paused) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The follower is paused"
          runbook: docs/runbook/producer.md#a-follower-has-stalled
          description: >-
            Its answers grow old, and its member signs nothing. `quarkparsec pause --resume` lets it go on.

      - alert: FollowerLags
        expr: >-
          max without (instance) (quarkparsec_follower_lag_blocks)
          and max without (instance) (quarkparsec_follower_syncing) == 1
          unless max without (instance) (max_over_time(quarkparsec_follower_paused[1m])) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The follower is {{ $value }} blocks behind"
          runbook: docs/runbook/producer.md#a-follower-lags
          description: >-
            Its answers are old. If it has just joined and the lag shrinks, wait. Otherwise give it more cores or a
            faster disk, or follow a faster source.

      - alert: ShardDown
        expr: max by (job, shard) (quarkparsec_shard_up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} takes no part in the epochs"
          runbook: docs/runbook/processes.md#a-shard-is-down
          description: >-
            Its accounts can't be used. `quarkparsec status` names its slave, and says whether that needs a restart,
            room, or `quarkparsec repair`.

      - alert: ProcessDown
        expr: max without (instance) (quarkparsec_process_up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.process }} doesn't answer"
          runbook: docs/runbook/processes.md#a-process-is-down
          description: >-
            Check its host, read logs/{{ $labels.process }}.log in the data directory, and restart it. If it hangs,
            kill it, and its launcher starts it again.

      - alert: ProcessStalled
        expr: max without (instance) (quarkparsec_process_stalled) == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.process }} makes no progress"
          runbook: docs/runbook/disks.md#a-disk-hangs-or-refuses-writes
          description: >-
            `quarkparsec status` says why. Usually its disk hangs or refuses writes.

      - alert: NoHostMayBeLost
        expr: >-
          max without (instance) (quarkparsec_survivable_hosts) == 0
          unless on (job) quarkparsec_hosts == 1
          unless on (job) max by (job) (count without (slave) (quarkparsec_replica_up)) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The loss of one more host can stop the chain"
          runbook: docs/runbook/hosts.md#the-next-loss-can-stop-the-chain
          description: >-
            `quarkparsec status` names the replicas, masters or etcd members that are too few. Bring them back, or
            replace their host.

      - alert: LogFailing
        expr: max without (instance) (quarkparsec_log_failing) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} can't write its log"
          runbook: docs/runbook/disks.md#a-log-isnt-written
          description: >-
            The process goes on, but lines may be lost. Check the disk of the log.

      - alert: ProcessRestarted
        expr: max without (instance) (changes(quarkparsec_process_start_time_seconds[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} was restarted"
          runbook: docs/runbook/processes.md#a-process-is-down
          description: >-
            If you didn't do that, read the output of its launcher. A process that was killed has usually run out of
            memory.

      - alert: SlaveDisconnected
        expr: sum by (job, slave) (max without (instance) (increase(quarkparsec_slave_disconnects_total[10m]))) > 0
        labels: {severity: warning}
        annotations:
          summary: "The master has lost {{ $labels.slave }}, at least for a moment"
          runbook: docs/runbook/processes.md#a-process-is-down
          description: >-
            Unless it was restarted, it hung or lost its network. Check its host for swapping, overload and packet
            loss.

      - alert: NetworkCut
        expr: min without (instance) (quarkparsec_process_up) < max without (instance) (quarkparsec_process_up)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Only some gateways reach {{ $labels.process }}"
          runbook: docs/runbook/hosts.md#a-link-is-broken
          description: >-
            Check the network and the firewalls between the hosts. Meanwhile, send wallets to a gateway whose
            /health is ok.

      - alert: ReplicaDown
        expr: max without (instance) (quarkparsec_replica_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica of shard {{ $labels.shard }} on {{ $labels.slave }} doesn't work"
          runbook: docs/runbook/processes.md#a-replica-or-a-standby-lags
          description: >-
            The next failure may stop the shard. `quarkparsec status` shows whether it is being copied. If its host
            is lost for good, add one with `quarkparsec run-host --join`, and then run `quarkparsec retire-host`.

      # Replicas and standbys report once a second, and a follower that catches up imports hundreds of blocks meanwhile.
      # Here and for standbys: 100 blocks behind, or on a slow chain, more than the last five minutes have made.
      - alert: ReplicaLags
        expr: >-
          max without (instance) (quarkparsec_replica_lag_blocks)
          > on (job) group_left () clamp(max by (job) (delta(quarkparsec_block_number[5m])), 1, 100)
          unless on (job) max by (job) (quarkparsec_follower_syncing) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The replica of shard {{ $labels.shard }} on {{ $labels.slave }} lags"
          runbook: docs/runbook/processes.md#a-replica-or-a-standby-lags
          description: >-
            It can't take over. Check the disk, the load and the network of its host.

      - alert: StandbyLags
        expr: >-
          max without (instance) (quarkparsec_standby_lag_blocks)
          > on (job) group_left () clamp(max by (job) (delta(quarkparsec_block_number[5m])), 1, 100)
          unless on (job) max by (job) (quarkparsec_follower_syncing) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} lags behind the leading master"
          runbook: docs/runbook/processes.md#a-replica-or-a-standby-lags
          description: >-
            It would be slow to take over. Check its disk, and its connection to etcd.

      - alert: DiskNearlyFull
        expr: max without (instance) (quarkparsec_disk_free_bytes) < 2^30
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.process }} has {{ $value | humanize1024 }}B left"
          runbook: docs/runbook/disks.md#a-disk-fills-up
          description: >-
            Make room now. At 128 MB, the process refuses new transactions.

      - alert: DiskFillsUp
        expr: max without (instance) (predict_linear(quarkparsec_disk_free_bytes[1h], 86400)) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.process }} will be full within a day"
          runbook: docs/runbook/disks.md#a-disk-fills-up
          description: >-
            Enlarge the disk, or move shards to another host with admin_moveShard.

      - alert: CertificateExpiresSoon
        expr: (max without (instance) (quarkparsec_certificate_expiry_seconds) > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.process }} has less than 14 days left"
          runbook: docs/runbook/keys.md#a-tls-certificate-expires
          description: >-
            Renew it, and replace its files on that host. The gateway needs no restart.

      - alert: CertificateExpired
        expr: (max without (instance) (quarkparsec_certificate_expiry_seconds) > 0) < time()
        labels: {severity: critical}
        annotations:
          summary: "The TLS certificate of {{ $labels.process }} has expired"
          runbook: docs/runbook/keys.md#a-tls-certificate-expires
          description: >-
            Wallets refuse this gateway. Replace the files of its certificate and key. If you have, its log says
            what is wrong with them.

      - alert: ProducerKeyMissing
        expr: max without (instance) (quarkparsec_producer_key_missing) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.process }} lacks the producer's key"
          runbook: docs/runbook/producer.md#the-producer-doesnt-sign
          description: >-
            Whenever it leads, no block is signed. Run `quarkparsec add-key producer` on its host, or copy
            producer.key there. A backup doesn't have the key.

      - alert: BackupMissing
        expr: max without (instance) (quarkparsec_backup_timestamp_seconds) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "This cluster has never had a backup"
          runbook: docs/runbook/backups.md#there-is-no-recent-backup
          description: >-
            Start it with --backup-to, or let a job run `quarkparsec backup` every day.

      - alert: BackupOld
        expr: time() - (max without (instance) (quarkparsec_backup_timestamp_seconds) > 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          runbook: docs/runbook/backups.md#there-is-no-recent-backup
          description: >-
            Run `quarkparsec backup`, and check the job or the continuous backup that should have made one.

      - alert: BackupBehind
        expr: max without (instance) (quarkparsec_backup_lag_seconds) > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The continuous backup is {{ $value | humanizeDuration }} behind"
          runbook: docs/runbook/backups.md#the-continuous-backup-lags-or-fails
          description: >-
            The receipts since then would be lost with the cluster. `quarkparsec status` says what is wrong with the
            folder or the bucket.

      - alert: BackupFailing
        expr: max without (instance) (quarkparsec_backup_failing) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup fails, or needs a new full backup"
          runbook: docs/runbook/backups.md#the-continuous-backup-lags-or-fails
          description: >-
            `quarkparsec status` says why. The cluster keeps trying.

      - alert: PoolNearlyFull
        expr: max by (job, shard) (quarkparsec_pool_full_ratio) > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The pool of shard {{ $labels.shard }} is nearly full"
          runbook: docs/runbook/transactions.md#a-txpool-is-nearly-full
          description: >-
            Transactions that pay little will be refused. If most are pending, spread the load with `quarkparsec
            reshard` and `quarkparsec rebalance`. If most are queued, txpool_content shows whose they are.

      - alert: EpochsSlow
        expr: >-
          histogram_quantile(0.9, sum by (job, le) (max without (instance) (rate(quarkparsec_epoch_seconds_bucket[5m])))) > 2.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Epochs take {{ $value | humanizeDuration }}"
          runbook: docs/runbook/transactions.md#epochs-are-slow
          description: >-
            See which phase is slow on the dashboard. For commit, check the disks of the master and of etcd. For the
            others, give the busiest shards more cores with `quarkparsec rebalance`.

      - alert: EpochsAborted
        expr: sum by (job) (max without (instance) (increase(quarkparsec_epochs_aborted_total[10m]))) > 5
        labels: {severity: warning}
        annotations:
          summary: "Epochs are aborted again and again"
          runbook: docs/runbook/processes.md#a-shard-is-down
          description: >-
            The leading master's log names the shard that drops out. Read the log of its slave.

      - alert: FilesRunOut
        expr: max without (instance) (quarkparsec_process_open_fds / quarkparsec_process_max_fds) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} is close to its limit of open files"
          runbook: docs/runbook/processes.md#a-process-runs-out-of-files
          description: >-
            Raise the limit (`ulimit -n`, or LimitNOFILE for systemd), and restart it.

      - alert: InternalErrors
        expr: max without (instance) (increase(quarkparsec_rpc_errors_total{code="-32603"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} has answered with an internal error"
          runbook: docs/runbook/processes.md#a-request-gets-an-internal-error
          description: >-
            This is a bug. Please report it with the traceback from the log, as docs/SECURITY.md says.
