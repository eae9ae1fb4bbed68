# promtool test rules alerts_test.yml: each alert is quiet at first, is raised by
# what it is for, and all are quiet over proxies that are well.
rule_files:
  - alerts.yml
evaluation_interval: 15s
tests:
  - name: 'RedlockProxyDown: a proxy that is gone'
    interval: 1m
    input_series:
      - series: 'up{job="redlock",instance="a"}'
        values: '1x1 0x20'
    alert_rule_test:
      - eval_time: 1m30s
        alertname: RedlockProxyDown
        exp_alerts: []
      - eval_time: 5m
        alertname: RedlockProxyDown
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a cannot be scraped. Check the process and --metrics-addr.'
              runbook: 'docs/monitoring.md#alerts RedlockProxyDown'
  - name: 'RedlockProxiesAbsent: one of two jobs loses its targets'
    interval: 1m
    input_series:
      - series: 'up{job="shop"}'
        values: '1x5 stale'
      - series: 'redlock_proxy_build_info{job="shop"}'
        values: '1x5 stale'
      - series: 'up{job="redlock",instance="a"}'
        values: '1x20'
      - series: 'redlock_proxy_build_info{job="redlock",instance="a"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 7m
        alertname: RedlockProxiesAbsent
        exp_alerts: []
      - eval_time: 9m
        alertname: RedlockProxiesAbsent
        exp_alerts:
          - exp_labels: {job: shop, severity: critical}
            exp_annotations:
              summary: 'Prometheus discovers no redlock-proxy. Check the deployment and the scrape configuration.'
              runbook: 'docs/monitoring.md#alerts RedlockProxiesAbsent'
  - name: 'RedlockProxiesAbsent: no proxy was ever discovered'
    interval: 1m
    input_series:
      - series: 'up{job="other"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: RedlockProxiesAbsent
        exp_alerts: []
      - eval_time: 3m
        alertname: RedlockProxiesAbsent
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'Prometheus discovers no redlock-proxy. Check the deployment and the scrape configuration.'
              runbook: 'docs/monitoring.md#alerts RedlockProxiesAbsent'
  - name: 'RedlockMigrationUnfinished: a change of phase does not restart the hour'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_migration_phase{job="redlock",instance="a",phase="masters"}'
        values: '1x9 stale'
      - series: 'redlock_proxy_migration_phase{job="redlock",instance="a",phase="data"}'
        values: '_x10 1x29 stale'
      - series: 'redlock_proxy_migration_phase{job="redlock",instance="a",phase="to_masters"}'
        values: '_x40 1x40'
    alert_rule_test:
      - eval_time: 65m
        alertname: RedlockMigrationUnfinished
        exp_alerts: []
      - eval_time: 75m
        alertname: RedlockMigrationUnfinished
        exp_alerts:
          - exp_labels: {job: redlock, instance: a, severity: warning}
            exp_annotations:
              summary: 'a: locks have depended on the data backend for an hour. Finish the migration with REDLOCK MOVE MASTERS.'
              runbook: 'docs/monitoring.md#alerts RedlockMigrationUnfinished'
  - name: 'RedlockNeedsAction: three masters are listed, and one is a member'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_finding{job="redlock",instance="a",name="quorum",severity="ok"}'
        values: '1x20'
      - series: 'redlock_proxy_finding{job="redlock",instance="a",name="non_members",severity="warning"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockNeedsAction
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockNeedsAction
        exp_alerts:
          - exp_labels: {job: redlock, instance: a, name: non_members, severity: warning}
            exp_annotations:
              summary: 'a: an action is needed for the finding non_members. Run REDLOCK STATUS.'
              runbook: 'docs/monitoring.md#alerts RedlockNeedsAction'
  - name: 'RedlockNeedsAction: foreign keys, on a hosted service that denies optional commands'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_finding{job="redlock",instance="a",name="foreign_keys",severity="warning"}'
        values: '1x20'
      - series: 'redlock_proxy_finding{job="redlock",instance="a",name="optional_permissions",severity="warning"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 6m
        alertname: RedlockNeedsAction
        exp_alerts:
          - exp_labels: {job: redlock, instance: a, name: foreign_keys, severity: warning}
            exp_annotations:
              summary: 'a: an action is needed for the finding foreign_keys. Run REDLOCK STATUS.'
              runbook: 'docs/monitoring.md#alerts RedlockNeedsAction'
  - name: 'RedlockConsensusKeysUnprotected: a lasting difference, beside a rollout'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_finding{job="redlock",instance="a",name="consensus_keys",severity="warning"}'
        values: '1x40'
      - series: 'redlock_proxy_finding{job="redlock",instance="b",name="consensus_keys",severity="warning"}'
        values: '1x20 stale'
    alert_rule_test:
      - eval_time: 20m
        alertname: RedlockConsensusKeysUnprotected
        exp_alerts: []
      - eval_time: 31m
        alertname: RedlockConsensusKeysUnprotected
        exp_alerts:
          - exp_labels: {job: redlock, instance: a, severity: warning}
            exp_annotations:
              summary: 'a has locks that match --consensus-keys but lack its protection. Run REDLOCK STATUS.'
              runbook: 'docs/monitoring.md#alerts RedlockConsensusKeysUnprotected'
      - eval_time: 50m
        alertname: RedlockConsensusKeysUnprotected
        exp_alerts: []
  - name: 'RedlockEmbeddedMasters: a restart with an empty REDLOCK_MASTERS'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_embedded_masters{job="redlock",instance="a"}'
        values: '0x3 5x20'
    alert_rule_test:
      - eval_time: 3m
        alertname: RedlockEmbeddedMasters
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockEmbeddedMasters
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a keeps locks in its own memory only. Set --masters or REDLOCK_MASTERS.'
              runbook: 'docs/monitoring.md#alerts RedlockEmbeddedMasters'
  - name: 'RedlockNoQuorum: too few masters vote'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_quorum_ready{job="redlock",instance="a"}'
        values: '1x1 0x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: RedlockNoQuorum
        exp_alerts: []
      - eval_time: 4m
        alertname: RedlockNoQuorum
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a: No locks available: acquires, extends and releases fail. Run REDLOCK STATUS for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockNoQuorum'
  - name: 'RedlockNoNewLocks: two masters are full'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_locks_available{job="redlock",instance="a"}'
        values: '1x1 0x20'
      - series: 'redlock_proxy_quorum_ready{job="redlock",instance="a"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: RedlockNoNewLocks
        exp_alerts: []
      - eval_time: 4m
        alertname: RedlockNoNewLocks
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a: No new locks available. Held locks can be extended and released. Run REDLOCK STATUS for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockNoNewLocks'
  - name: 'RedlockMasterTakesNoLocks: one is full'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m1:6379",reason=""}'
        values: '0x1 _x20'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m1:6379",reason="OOM command not allowed"}'
        values: '_ _ 1x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: RedlockMasterTakesNoLocks
        exp_alerts: []
      - eval_time: 4m
        alertname: RedlockMasterTakesNoLocks
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm1:6379'
              reason: 'OOM command not allowed'
            exp_annotations:
              summary: 'a: m1:6379 rejects new locks (OOM command not allowed). Run REDLOCK STATUS for the fix.'
              runbook: 'docs/monitoring.md#alerts RedlockMasterTakesNoLocks'
  - name: 'RedlockMasterNearlyFull: one fills up, and one has no limit'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_memory_used_bytes{job="redlock",instance="a",master="m1:6379"}'
        values: '790x3 810x20'
      - series: 'redlock_proxy_master_memory_max_bytes{job="redlock",instance="a",master="m1:6379"}'
        values: '1000x20'
      - series: 'redlock_proxy_master_memory_used_bytes{job="redlock",instance="a",master="m2:6379"}'
        values: '5000x20'
      - series: 'redlock_proxy_master_memory_max_bytes{job="redlock",instance="a",master="m2:6379"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 3m
        alertname: RedlockMasterNearlyFull
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockMasterNearlyFull
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm1:6379'
            exp_annotations:
              summary: 'a: m1:6379 uses over 80% of its maxmemory. Raise maxmemory. If another master is down, restore or replace it: expired counters stay in memory until then.'
              runbook: 'docs/monitoring.md#alerts RedlockMasterNearlyFull'
  - name: 'RedlockNoMasterToSpare: one of three masters is down'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m1:6379"}'
        values: '1x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m2:6379"}'
        values: '1x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m3:6379"}'
        values: '1x1 0x20'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m1:6379",reason=""}'
        values: '0x20'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m2:6379",reason=""}'
        values: '0x20'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m3:6379",reason=""}'
        values: '0x20'
      - series: 'redlock_proxy_quorum_size{job="redlock",instance="a"}'
        values: '2x20'
      - series: 'redlock_proxy_locks_available{job="redlock",instance="a"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 2m
        alertname: RedlockNoMasterToSpare
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockNoMasterToSpare
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: Locks work, but no other master may fail: 2 vote, which is exactly the quorum. Do not restart any master.'
              runbook: 'docs/monitoring.md#alerts RedlockNoMasterToSpare'
  - name: 'RedlockMasterDoesNotVote: one does not vote, another one is no member'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m3:6379"}'
        values: '1x1 0x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m4:6379"}'
        values: '0x20'
      - series: 'redlock_proxy_master_state{job="redlock",instance="a",master="m4:6379",state="no member"}'
        values: '1x20'
      - series: 'redlock_proxy_master_state{job="redlock",instance="a",master="m3:6379",state="no member"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 2m
        alertname: RedlockMasterDoesNotVote
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockMasterDoesNotVote
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm3:6379'
            exp_annotations:
              summary: 'a: m3:6379 is down or does not vote. Run REDLOCK STATUS for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockMasterDoesNotVote'
  - name: 'RedlockOperationsFail: one of twenty has no quorum'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_operations_total{job="redlock",instance="a",kind="acquire",result="applied"}'
        values: '0+190x30'
      - series: 'redlock_proxy_operations_total{job="redlock",instance="a",kind="acquire",result="no_quorum"}'
        values: '0x5 0+10x30'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockOperationsFail
        exp_alerts: []
      - eval_time: 20m
        alertname: RedlockOperationsFail
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a: 5% of lock commands fail with NOQUORUM. Run REDLOCK FAILURES for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockOperationsFail'
  - name: 'RedlockAnswersSlowly: they get slow'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="0.5"}'
        values: '0x5 0+600x30'
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="1"}'
        values: '0x5 0+1200x30'
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="+Inf"}'
        values: '0x5 0+1200x30'
      - series: 'redlock_proxy_operation_duration_seconds_count{job="redlock",instance="a",kind="acquire"}'
        values: '0x5 0+1200x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: RedlockAnswersSlowly
        exp_alerts: []
      - eval_time: 25m
        alertname: RedlockAnswersSlowly
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: p99 lock latency is 990ms. Check master latency and proxy CPU.'
              runbook: 'docs/monitoring.md#alerts RedlockAnswersSlowly'
  - name: 'RedlockGrantsTooLate: one per second'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_too_late_total{job="redlock",instance="a"}'
        values: '0x5 0+60x30'
    alert_rule_test:
      - eval_time: 6m
        alertname: RedlockGrantsTooLate
        exp_alerts: []
      - eval_time: 20m
        alertname: RedlockGrantsTooLate
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: 1 grants and extends per second miss their deadline. Check master latency.'
              runbook: 'docs/monitoring.md#alerts RedlockGrantsTooLate'
  - name: 'RedlockLocksOverrun: one that somebody else took meanwhile'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_overruns_total{job="redlock",instance="a",result="lapsed"}'
        values: '0x40'
      - series: 'redlock_proxy_overruns_total{job="redlock",instance="a",result="taken"}'
        values: '0x10 1x30'
    alert_rule_test:
      - eval_time: 9m
        alertname: RedlockLocksOverrun
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockLocksOverrun
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: locks were released or extended after expiry, so jobs may have run twice. Run REDLOCK OVERRUNS for the keys.'
              runbook: 'docs/monitoring.md#alerts RedlockLocksOverrun'
  - name: 'RedlockMasterSlow: a slow disk'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_write_latency_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '0.001x2 0.4x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m2:6379"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockMasterSlow
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockMasterSlow
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm2:6379'
            exp_annotations:
              summary: 'a: m2:6379 takes 400ms to reply. Check its disk, CPU and network.'
              runbook: 'docs/monitoring.md#alerts RedlockMasterSlow'
  - name: 'RedlockMasterSlow: a slow network'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_latency_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '0.001x2 0.4x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m2:6379"}'
        values: '1x20'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockMasterSlow
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockMasterSlow
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm2:6379'
            exp_annotations:
              summary: 'a: m2:6379 takes 400ms to reply. Check its disk, CPU and network.'
              runbook: 'docs/monitoring.md#alerts RedlockMasterSlow'
  - name: 'RedlockMasterClockStepped: once'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_clock_steps_total{job="redlock",instance="a",master="m1:6379"}'
        values: '0x10 1x30'
    alert_rule_test:
      - eval_time: 9m
        alertname: RedlockMasterClockStepped
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockMasterClockStepped
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm1:6379'
            exp_annotations:
              summary: 'a: the clock of m1:6379 stepped or is drifting. The proxy resyncs its locks. Let NTP adjust it by at most 200 ppm (chrony: maxslewrate 200, and no makestep after startup).'
              runbook: 'docs/monitoring.md#alerts RedlockMasterClockStepped'
  - name: 'RedlockResyncDoesNotEnd: one whose end is known, another one whose is not'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_restoring{job="redlock",instance="a",master="m1:6379"}'
        values: '0x2 1x20'
      - series: 'redlock_proxy_master_restoring{job="redlock",instance="a",master="m2:6379"}'
        values: '1x22'
      - series: 'redlock_proxy_master_votes_again_timestamp_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '3600x22'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockResyncDoesNotEnd
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockResyncDoesNotEnd
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm1:6379'
            exp_annotations:
              summary: 'a: m1:6379 has been resyncing for five minutes with no estimated end. Run REDLOCK STATUS for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockResyncDoesNotEnd'
  - name: 'RedlockLongRecoveryWait: an hour, and a minute'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_recovery_wait_seconds{job="redlock",instance="a"}'
        values: '3600x22'
      - series: 'redlock_proxy_recovery_wait_seconds{job="redlock",instance="b"}'
        values: '60x22'
    alert_rule_test:
      - eval_time: 10m
        alertname: RedlockLongRecoveryWait
        exp_alerts: []
      - eval_time: 20m
        alertname: RedlockLongRecoveryWait
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: if a majority of the masters restarted now, locking would stop for 1h 0m 0s. Make the masters durable as REDLOCK STATUS advises, or set --max-recovery-wait.'
              runbook: 'docs/monitoring.md#alerts RedlockLongRecoveryWait'
  - name: 'RedlockHealingDoesNotEnd: one that is back, another one that is away'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_master_owed_seconds{job="redlock",instance="a",master="m1:6379"}'
        values: '0x2 0+60x20'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m1:6379"}'
        values: '1x22'
      - series: 'redlock_proxy_master_owed_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '0+60x22'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m2:6379"}'
        values: '0x22'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockHealingDoesNotEnd
        exp_alerts: []
      - eval_time: 13m
        alertname: RedlockHealingDoesNotEnd
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              master: 'm1:6379'
            exp_annotations:
              summary: 'a: m1:6379 votes, but its repair backlog is 10m 0s old. Locks may be lost if another master fails; do not restart any.'
              runbook: 'docs/monitoring.md#alerts RedlockHealingDoesNotEnd'
  - name: 'RedlockClientsTurnedAway: too many clients; a shutdown is none'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_connections_rejected_total{job="redlock",instance="a",reason="max_clients"}'
        values: '0x10 20x30'
      - series: 'redlock_proxy_connections_rejected_total{job="redlock",instance="a",reason="shutdown"}'
        values: '0+5x40'
    alert_rule_test:
      - eval_time: 9m
        alertname: RedlockClientsTurnedAway
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockClientsTurnedAway
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
              reason: 'max_clients'
            exp_annotations:
              summary: 'a rejected connections: max_clients. Run REDLOCK FAILURES for the client addresses.'
              runbook: 'docs/monitoring.md#alerts RedlockClientsTurnedAway'
  - name: 'RedlockWrongPasswords: somebody guesses'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_auth_failures_total{job="redlock",instance="a"}'
        values: '0x5 0+60x30'
    alert_rule_test:
      - eval_time: 6m
        alertname: RedlockWrongPasswords
        exp_alerts: []
      - eval_time: 20m
        alertname: RedlockWrongPasswords
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a: 1 logins per second fail. Run REDLOCK FAILURES for the client addresses.'
              runbook: 'docs/monitoring.md#alerts RedlockWrongPasswords'
  - name: 'RedlockFewFilesLeft: nine of ten; another program has none'
    interval: 1m
    input_series:
      - series: 'process_open_fds{job="redlock",instance="a"}'
        values: '100x2 900x20'
      - series: 'process_max_fds{job="redlock",instance="a"}'
        values: '1000x22'
      - series: 'redlock_proxy_build_info{job="redlock",instance="a",version="1.0",goversion="go1.26"}'
        values: '1x22'
      - series: 'process_open_fds{job="other",instance="b"}'
        values: '10x22'
      - series: 'process_max_fds{job="other",instance="b"}'
        values: '10x22'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockFewFilesLeft
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockFewFilesLeft
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a uses 90% of its file descriptors. Raise the open file limit.'
              runbook: 'docs/monitoring.md#alerts RedlockFewFilesLeft'
  - name: 'RedlockProxiesDisagree: three and five masters'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_quorum_size{job="redlock",instance="a"}'
        values: '2x20'
      - series: 'redlock_proxy_quorum_size{job="redlock",instance="b"}'
        values: '2x2 3x20'
    alert_rule_test:
      - eval_time: 5m
        alertname: RedlockProxiesDisagree
        exp_alerts: []
      - eval_time: 12m
        alertname: RedlockProxiesDisagree
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              severity: 'warning'
            exp_annotations:
              summary: 'Proxies of redlock use different quorum sizes. Compare their --masters.'
              runbook: 'docs/monitoring.md#alerts RedlockProxiesDisagree'
  - name: 'RedlockVersionsDiffer: half of a rollout'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_build_info{job="redlock",instance="a",version="1.0",goversion="go1.26"}'
        values: '1x200'
      - series: 'redlock_proxy_build_info{job="redlock",instance="b",version="1.1",goversion="go1.26"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RedlockVersionsDiffer
        exp_alerts: []
      - eval_time: 90m
        alertname: RedlockVersionsDiffer
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              severity: 'info'
            exp_annotations:
              summary: '2 versions of redlock-proxy have been running for an hour. Finish the upgrade or roll it back.'
              runbook: 'docs/monitoring.md#alerts RedlockVersionsDiffer'
  - name: 'RedlockDataBackendDown: the backend fails'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_data_up{job="redlock",instance="a"}'
        values: '1x5 0x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockDataBackendDown
        exp_alerts: []
      - eval_time: 15m
        alertname: RedlockDataBackendDown
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a cannot use its data backend. Run REDLOCK STATUS for the cause.'
              runbook: 'docs/monitoring.md#alerts RedlockDataBackendDown'
  - name: 'RedlockLockKeysDiffer: proxies have different patterns'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_lock_keys_differ{job="redlock",instance="a"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockLockKeysDiffer
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockLockKeysDiffer
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a and another proxy have different --lock-keys, so a lock can have two holders. Run REDLOCK MOVE DATA, restart the proxies with the same patterns, then run REDLOCK MOVE MASTERS.'
              runbook: 'docs/monitoring.md#alerts RedlockLockKeysDiffer'
  - name: 'RedlockLocksOnBackend: the data backend has lock keys'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_lock_keys_on_backend{job="redlock",instance="a"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockLocksOnBackend
        exp_alerts: []
      - eval_time: 6m
        alertname: RedlockLocksOnBackend
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'critical'
            exp_annotations:
              summary: 'a found lock keys on the data backend, so a lock can have two holders. Run REDLOCK MOVE DATA, make all clients use the proxies, then run REDLOCK MOVE MASTERS.'
              runbook: 'docs/monitoring.md#alerts RedlockLocksOnBackend'
  - name: 'RedlockUnprotectedLocks: a lock outside --lock-keys'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_unprotected_locks_total{job="redlock",instance="a"}'
        values: '0x5 1x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockUnprotectedLocks
        exp_alerts: []
      - eval_time: 15m
        alertname: RedlockUnprotectedLocks
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              severity: 'warning'
            exp_annotations:
              summary: 'a forwards locks to the data backend, where a failover can lose them. REDLOCK STATUS names them. Finish a dry run''s migration, or run redlock-proxy advise to protect them.'
              runbook: 'docs/monitoring.md#alerts RedlockUnprotectedLocks'
  - name: 'RedlockCertificateExpiresSoon: 14 days are left'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_certificate_expiry_timestamp_seconds{job="redlock",instance="a",to="clients"}'
        values: '1209900x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockCertificateExpiresSoon
        exp_alerts: []
      - eval_time: 15m
        alertname: RedlockCertificateExpiresSoon
        exp_alerts:
          - exp_labels:
              job: 'redlock'
              instance: 'a'
              to: 'clients'
              severity: 'warning'
            exp_annotations:
              summary: 'The certificate that a presents to clients expires within 14 days, or has expired. Renew it.'
              runbook: 'docs/monitoring.md#alerts RedlockCertificateExpiresSoon'
  - name: 'a proxy that is well'
    interval: 1m
    input_series:
      - series: 'redlock_proxy_data_up{job="redlock",instance="a"}'
        values: '1x60'
      - series: 'redlock_proxy_lock_keys_differ{job="redlock",instance="a"}'
        values: '0x60'
      - series: 'redlock_proxy_lock_keys_on_backend{job="redlock",instance="a"}'
        values: '0x60'
      - series: 'redlock_proxy_unprotected_locks_total{job="redlock",instance="a"}'
        values: '3x60'
      - series: 'redlock_proxy_certificate_expiry_timestamp_seconds{job="redlock",instance="a",to="clients"}'
        values: '7776000x60'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m1:6379"}'
        values: '1x60'
      - series: 'redlock_proxy_master_state{job="redlock",instance="a",master="m1:6379",state="no member"}'
        values: '0x60'
      - series: 'redlock_proxy_master_latency_seconds{job="redlock",instance="a",master="m1:6379"}'
        values: '0.001x60'
      - series: 'redlock_proxy_master_restoring{job="redlock",instance="a",master="m1:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_clock_steps_total{job="redlock",instance="a",master="m1:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_owed_seconds{job="redlock",instance="a",master="m1:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m2:6379"}'
        values: '1x60'
      - series: 'redlock_proxy_master_state{job="redlock",instance="a",master="m2:6379",state="no member"}'
        values: '0x60'
      - series: 'redlock_proxy_master_latency_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '0.001x60'
      - series: 'redlock_proxy_master_restoring{job="redlock",instance="a",master="m2:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_clock_steps_total{job="redlock",instance="a",master="m2:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_owed_seconds{job="redlock",instance="a",master="m2:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_votes{job="redlock",instance="a",master="m3:6379"}'
        values: '1x60'
      - series: 'redlock_proxy_master_state{job="redlock",instance="a",master="m3:6379",state="no member"}'
        values: '0x60'
      - series: 'redlock_proxy_master_latency_seconds{job="redlock",instance="a",master="m3:6379"}'
        values: '0.001x60'
      - series: 'redlock_proxy_master_restoring{job="redlock",instance="a",master="m3:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_clock_steps_total{job="redlock",instance="a",master="m3:6379"}'
        values: '0x60'
      - series: 'redlock_proxy_master_owed_seconds{job="redlock",instance="a",master="m3:6379"}'
        values: '0x60'
      - series: 'up{job="redlock",instance="a"}'
        values: '1x60'
      - series: 'redlock_proxy_quorum_ready{job="redlock",instance="a"}'
        values: '1x60'
      - series: 'redlock_proxy_locks_available{job="redlock",instance="a"}'
        values: '1x60'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m1:6379",reason=""}'
        values: '0x60'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m2:6379",reason=""}'
        values: '0x60'
      - series: 'redlock_proxy_master_refuses_locks{job="redlock",instance="a",master="m3:6379",reason=""}'
        values: '0x60'
      - series: 'redlock_proxy_quorum_size{job="redlock",instance="a"}'
        values: '2x60'
      - series: 'redlock_proxy_operations_total{job="redlock",instance="a",kind="acquire",result="applied"}'
        values: '0+1000x60'
      - series: 'redlock_proxy_operations_total{job="redlock",instance="a",kind="acquire",result="held"}'
        values: '0+900x60'
      - series: 'redlock_proxy_operations_total{job="redlock",instance="a",kind="acquire",result="no_quorum"}'
        values: '0+1x60'
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="0.001"}'
        values: '0+1900x60'
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="0.0025"}'
        values: '0+1900x60'
      - series: 'redlock_proxy_operation_duration_seconds_bucket{job="redlock",instance="a",kind="acquire",le="+Inf"}'
        values: '0+1900x60'
      - series: 'redlock_proxy_operation_duration_seconds_count{job="redlock",instance="a",kind="acquire"}'
        values: '0+1900x60'
      - series: 'redlock_proxy_too_late_total{job="redlock",instance="a"}'
        values: '0x60'
      - series: 'redlock_proxy_connections_rejected_total{job="redlock",instance="a",reason="max_clients"}'
        values: '0x60'
      - series: 'redlock_proxy_auth_failures_total{job="redlock",instance="a"}'
        values: '0x30 1x30'
      - series: 'redlock_proxy_overruns_total{job="redlock",instance="a",result="lapsed"}'
        values: '3x60'
      - series: 'process_open_fds{job="redlock",instance="a"}'
        values: '100x60'
      - series: 'process_max_fds{job="redlock",instance="a"}'
        values: '1024x60'
      - series: 'redlock_proxy_build_info{job="redlock",instance="a",version="1.0",goversion="go1.26"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 55m
        alertname: RedlockProxyDown
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockNoQuorum
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockNoNewLocks
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMasterTakesNoLocks
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMasterNearlyFull
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockNoMasterToSpare
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMasterDoesNotVote
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockOperationsFail
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockAnswersSlowly
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockGrantsTooLate
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockLocksOverrun
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockProxiesAbsent
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMigrationUnfinished
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockNeedsAction
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMasterSlow
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockMasterClockStepped
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockResyncDoesNotEnd
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockLongRecoveryWait
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockHealingDoesNotEnd
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockClientsTurnedAway
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockWrongPasswords
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockFewFilesLeft
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockProxiesDisagree
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockVersionsDiffer
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockEmbeddedMasters
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockDataBackendDown
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockLockKeysDiffer
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockLocksOnBackend
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockUnprotectedLocks
        exp_alerts: []
      - eval_time: 55m
        alertname: RedlockCertificateExpiresSoon
        exp_alerts: []
