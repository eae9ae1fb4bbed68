# Alerts for redlock-proxy. What to do about each: docs/monitoring.md#alerts
# They tell proxies apart by the labels job and instance, which Prometheus adds.
groups:
  - name: redlock-proxy
    rules:
      - alert: RedlockProxyDown
        expr: up{job=~".*redlock.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped. Check the process and --metrics-addr."
          runbook: "docs/monitoring.md#alerts RedlockProxyDown"

      - alert: RedlockProxiesAbsent
        expr: |
          (group by (job) (last_over_time(redlock_proxy_build_info[1d])) unless on (job) up)
            or (absent_over_time(redlock_proxy_build_info[1d]) and absent(up{job=~".*redlock.*"}))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus discovers no redlock-proxy. Check the deployment and the scrape configuration."
          runbook: "docs/monitoring.md#alerts RedlockProxiesAbsent"

      - alert: RedlockEmbeddedMasters
        expr: redlock_proxy_embedded_masters > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps locks in its own memory only. Set --masters or REDLOCK_MASTERS."
          runbook: "docs/monitoring.md#alerts RedlockEmbeddedMasters"

      - alert: RedlockNoQuorum
        expr: redlock_proxy_quorum_ready == 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: No locks available: acquires, extends and releases fail. Run REDLOCK STATUS for the cause."
          runbook: "docs/monitoring.md#alerts RedlockNoQuorum"

      - alert: RedlockNoNewLocks
        expr: redlock_proxy_locks_available == 0 and on (job, instance) redlock_proxy_quorum_ready == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: No new locks available. Held locks can be extended and released. Run REDLOCK STATUS for the cause."
          runbook: "docs/monitoring.md#alerts RedlockNoNewLocks"

      - alert: RedlockMasterTakesNoLocks
        expr: redlock_proxy_master_refuses_locks == 1
        for: 15s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} rejects new locks ({{ $labels.reason }}). Run REDLOCK STATUS for the fix."
          runbook: "docs/monitoring.md#alerts RedlockMasterTakesNoLocks"

      - alert: RedlockMasterNearlyFull
        expr: redlock_proxy_master_memory_used_bytes / (redlock_proxy_master_memory_max_bytes > 0) >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} uses over 80% of its maxmemory. Raise maxmemory. If another master is down, restore or replace it: expired counters stay in memory until then."
          runbook: "docs/monitoring.md#alerts RedlockMasterNearlyFull"

      - alert: RedlockNoMasterToSpare
        expr: |
          sum by (job, instance) (redlock_proxy_master_votes) - sum by (job, instance) (redlock_proxy_master_refuses_locks)
            <= on (job, instance) redlock_proxy_quorum_size
            and on (job, instance) redlock_proxy_locks_available == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: Locks work, but no other master may fail: {{ $value }} vote, which is exactly the quorum. Do not restart any master."
          runbook: "docs/monitoring.md#alerts RedlockNoMasterToSpare"

      - alert: RedlockMasterDoesNotVote
        expr: |
          redlock_proxy_master_votes == 0
            unless on (job, instance, master) redlock_proxy_master_state{state="no member"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} is down or does not vote. Run REDLOCK STATUS for the cause."
          runbook: "docs/monitoring.md#alerts RedlockMasterDoesNotVote"

      - alert: RedlockOperationsFail
        expr: |
          sum by (job, instance) (rate(redlock_proxy_operations_total{result="no_quorum"}[5m]))
            / sum by (job, instance) (rate(redlock_proxy_operations_total[5m])) > 0.01
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of lock commands fail with NOQUORUM. Run REDLOCK FAILURES for the cause."
          runbook: "docs/monitoring.md#alerts RedlockOperationsFail"

      - alert: RedlockAnswersSlowly
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(redlock_proxy_operation_duration_seconds_bucket[5m]))) > 0.5
            and on (job, instance) sum by (job, instance) (rate(redlock_proxy_operation_duration_seconds_count[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: p99 lock latency is {{ $value | humanizeDuration }}. Check master latency and proxy CPU."
          runbook: "docs/monitoring.md#alerts RedlockAnswersSlowly"

      - alert: RedlockGrantsTooLate
        expr: sum by (job, instance) (rate(redlock_proxy_too_late_total[5m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} grants and extends per second miss their deadline. Check master latency."
          runbook: "docs/monitoring.md#alerts RedlockGrantsTooLate"

      - alert: RedlockLocksOverrun
        expr: sum by (job, instance) (increase(redlock_proxy_overruns_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: locks were released or extended after expiry, so jobs may have run twice. Run REDLOCK OVERRUNS for the keys."
          runbook: "docs/monitoring.md#alerts RedlockLocksOverrun"

      - alert: RedlockMasterSlow
        expr: |
          redlock_proxy_master_write_latency_seconds > 0.3
            or (redlock_proxy_master_latency_seconds > 0.3 and on (job, instance, master) redlock_proxy_master_votes == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} takes {{ $value | humanizeDuration }} to reply. Check its disk, CPU and network."
          runbook: "docs/monitoring.md#alerts RedlockMasterSlow"

      - alert: RedlockMasterClockStepped
        expr: increase(redlock_proxy_master_clock_steps_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: the clock of {{ $labels.master }} stepped or is drifting. The proxy resyncs its locks. Let NTP adjust it by at most 200 ppm (chrony: maxslewrate 200, and no makestep after startup)."
          runbook: "docs/monitoring.md#alerts RedlockMasterClockStepped"

      - alert: RedlockResyncDoesNotEnd
        expr: |
          redlock_proxy_master_restoring == 1
            unless on (job, instance, master) redlock_proxy_master_votes_again_timestamp_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} has been resyncing for five minutes with no estimated end. Run REDLOCK STATUS for the cause."
          runbook: "docs/monitoring.md#alerts RedlockResyncDoesNotEnd"

      - alert: RedlockLongRecoveryWait
        expr: redlock_proxy_recovery_wait_seconds > 900
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: if a majority of the masters restarted now, locking would stop for {{ $value | humanizeDuration }}. Make the masters durable as REDLOCK STATUS advises, or set --max-recovery-wait."
          runbook: "docs/monitoring.md#alerts RedlockLongRecoveryWait"

      - alert: RedlockHealingDoesNotEnd
        expr: redlock_proxy_master_owed_seconds > 60 and on (job, instance, master) redlock_proxy_master_votes == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.master }} votes, but its repair backlog is {{ $value | humanizeDuration }} old. Locks may be lost if another master fails; do not restart any."
          runbook: "docs/monitoring.md#alerts RedlockHealingDoesNotEnd"

      - alert: RedlockDataBackendDown
        expr: redlock_proxy_data_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot use its data backend. Run REDLOCK STATUS for the cause."
          runbook: "docs/monitoring.md#alerts RedlockDataBackendDown"

      - alert: RedlockMigrationUnfinished
        expr: group by (job, instance) (redlock_proxy_migration_phase{phase=~"to_data|data|to_masters"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: locks have depended on the data backend for an hour. Finish the migration with REDLOCK MOVE MASTERS."
          runbook: "docs/monitoring.md#alerts RedlockMigrationUnfinished"

      - alert: RedlockLockKeysDiffer
        expr: redlock_proxy_lock_keys_differ == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} and another proxy have different --lock-keys, so a lock can have two holders. Run REDLOCK MOVE DATA, restart the proxies with the same patterns, then run REDLOCK MOVE MASTERS."
          runbook: "docs/monitoring.md#alerts RedlockLockKeysDiffer"

      - alert: RedlockLocksOnBackend
        expr: redlock_proxy_lock_keys_on_backend == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} found lock keys on the data backend, so a lock can have two holders. Run REDLOCK MOVE DATA, make all clients use the proxies, then run REDLOCK MOVE MASTERS."
          runbook: "docs/monitoring.md#alerts RedlockLocksOnBackend"

      - alert: RedlockUnprotectedLocks
        expr: increase(redlock_proxy_unprotected_locks_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} forwards locks to the data backend, where a failover can lose them. REDLOCK STATUS names them. Finish a dry run's migration, or run redlock-proxy advise to protect them."
          runbook: "docs/monitoring.md#alerts RedlockUnprotectedLocks"

      # A rollout of the flag causes this finding too, until ten minutes after its end.
      - alert: RedlockConsensusKeysUnprotected
        expr: group by (job, instance) (redlock_proxy_finding{name="consensus_keys"})
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has locks that match --consensus-keys but lack its protection. Run REDLOCK STATUS."
          runbook: "docs/monitoring.md#alerts RedlockConsensusKeysUnprotected"

      - alert: RedlockNeedsAction
        expr: |
          group by (job, instance, name) (redlock_proxy_finding{
            name=~"database|non_members|permissions|aof_replay|eviction|foreign_keys|disputed_keys|failing_commands|large_group|lock_keys_pending"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: an action is needed for the finding {{ $labels.name }}. Run REDLOCK STATUS."
          runbook: "docs/monitoring.md#alerts RedlockNeedsAction"

      - alert: RedlockCertificateExpiresSoon
        expr: redlock_proxy_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The certificate that {{ $labels.instance }} presents to {{ $labels.to }} expires within 14 days, or has expired. Renew it."
          runbook: "docs/monitoring.md#alerts RedlockCertificateExpiresSoon"

      - alert: RedlockClientsTurnedAway
        expr: sum by (job, instance, reason) (increase(redlock_proxy_connections_rejected_total{reason!="shutdown"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rejected connections: {{ $labels.reason }}. Run REDLOCK FAILURES for the client addresses."
          runbook: "docs/monitoring.md#alerts RedlockClientsTurnedAway"

      - alert: RedlockWrongPasswords
        expr: sum by (job, instance) (rate(redlock_proxy_auth_failures_total[5m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} logins per second fail. Run REDLOCK FAILURES for the client addresses."
          runbook: "docs/monitoring.md#alerts RedlockWrongPasswords"

      - alert: RedlockFewFilesLeft
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) redlock_proxy_build_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors. Raise the open file limit."
          runbook: "docs/monitoring.md#alerts RedlockFewFilesLeft"

      - alert: RedlockProxiesDisagree
        expr: max by (job) (redlock_proxy_quorum_size) != min by (job) (redlock_proxy_quorum_size)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Proxies of {{ $labels.job }} use different quorum sizes. Compare their --masters."
          runbook: "docs/monitoring.md#alerts RedlockProxiesDisagree"

      - alert: RedlockVersionsDiffer
        expr: count by (job) (count by (job, version) (redlock_proxy_build_info)) > 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "{{ $value }} versions of redlock-proxy have been running for an hour. Finish the upgrade or roll it back."
          runbook: "docs/monitoring.md#alerts RedlockVersionsDiffer"
