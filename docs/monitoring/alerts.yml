# Prometheus alert rules for Andy X; see docs/operate/monitoring.md. Scrape all nodes in one job
# named andyx.
groups:
  - name: andyx
    rules:
      - alert: AndyXError
        expr: max by (code) (andyx_problems{job="andyx", severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster reports the error {{ $labels.code }}"
          action: "Run andyx-cli problems, which prints the cause and the remedy."
      - alert: AndyXWarning
        expr: max by (code) (andyx_problems{job="andyx", severity="warning"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The cluster reports the warning {{ $labels.code }}"
          action: "Run andyx-cli problems, which prints the cause and the remedy."
      - alert: AndyXNodeDown
        expr: up{job="andyx"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          action: "Check the node's log for the cause, and restart it. Run andyx-cli cluster status against another node to see what is affected."
      - alert: AndyXNoController
        expr: sum(andyx_controller{job="andyx"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no controller, so partitions cannot fail over"
          action: "Restart the offline metadata nodes or the metadata store. andyx-cli cluster status lists them."
      - alert: AndyXPartitionsOffline
        expr: max by (topic) (andyx_topic_partitions_without_main{job="andyx"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }} has partitions without a main (leader), which cannot be read or written"
          action: "Run andyx-cli cluster status, and restart the offline nodes. Until then, the reported lag does not include these partitions."
      - alert: AndyXGroupCoordinatorsMissing
        expr: max(andyx_kafka_missing_group_coordinators{job="andyx"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group coordinators are unavailable, so some Kafka groups cannot commit offsets"
          action: "Run andyx-cli cluster status, and restart the offline nodes. Until then, the lag of these groups may be outdated or missing, and soft retention deletes nothing."
      - alert: AndyXStorageDown
        expr: andyx_storage_up{job="andyx"} == 0 or on (instance) andyx_disk_writable{job="andyx"} == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot store messages"
          action: "The disk is full or has failed. Run andyx-cli --server NODE node status for the cause and the remedy."
      - alert: AndyXDiskFillsUp
        expr: predict_linear(andyx_storage_free_bytes{job="andyx"}[1h], 4 * 3600) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full in less than four hours"
          action: "Shorten retention or add a node. Run andyx-cli topic describe to check who is holding back soft retention."
      - alert: AndyXSortingStalled
        expr: andyx_disk_sorting_stalled{job="andyx"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not sorting the batches in {{ $labels.directory }}, so replays are slower"
          action: "Run andyx-cli cluster status for the cause and the remedy."
      - alert: AndyXOverloaded
        expr: avg_over_time(andyx_overloaded{job="andyx"}[5m]) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded and is slowing clients down"
          action: "The node's log says what requests wait for. Add nodes, use faster disks, set quotas or raise memory-limit."
      - alert: AndyXMemoryLimitReached
        expr: increase(andyx_memory_disconnects_total{job="andyx"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} disconnected stalled clients to stay within its memory limit"
          action: "The node's log lists their addresses. Check why they stopped sending or reading, or raise memory-limit."
      - alert: AndyXUnderReplicated
        expr: sum by (topic) (andyx_topic_under_replicated_partitions{job="andyx"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }} has under-replicated partitions"
          action: "Run andyx-cli cluster status to find the node that is offline or too slow."
      - alert: AndyXDamage
        expr: andyx_storage_damaged_stretches{job="andyx"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt data that has not been restored from another replica"
          action: "Run andyx-cli topic describe TOPIC to see which messages are lost, and replace the disk."
      - alert: AndyXConsumersBehind
        expr: max by (topic, subscription) (andyx_subscription_lag_seconds{job="andyx"} unless andyx_subscription_lag_tolerated{job="andyx"} == 1) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Subscription {{ $labels.subscription }} of {{ $labels.topic }} is more than ten minutes behind"
          action: "Run andyx-cli subscription describe TOPIC NAME to see its consumers and what is holding up delivery. If the lag is expected, raise the topic's tolerated-lag-ms."
      - alert: AndyXDeadLetters
        expr: sum by (topic, subscription) (increase(andyx_subscription_dead_letters_total{job="andyx"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Subscription {{ $labels.subscription }} of {{ $labels.topic }} has new dead letters"
          action: "Inspect them with andyx-cli dead list TOPIC. After you have fixed the consumer, run andyx-cli dead redrive TOPIC."
      # The count falls when a topic is deleted, which increase() would take for a restart.
      - alert: AndyXMessagesDiscarded
        expr: max(delta(andyx_discarded_messages_total{job="andyx"}[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A failover discarded messages that had been acknowledged"
          action: "Run andyx-cli topic describe TOPIC to find the affected partitions, and send the messages again. Set min-acks=quorum to prevent this."
      - alert: AndyXDeadLettersExpired
        expr: sum by (topic) (increase(andyx_topic_expired_dead_letters_total{job="andyx"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Retention deleted unhandled dead letters from {{ $labels.topic }}"
          action: "Redrive the remaining dead letters, or raise the topic's hard or size retention."
      - alert: AndyXDeadLettersWaiting
        expr: sum by (topic) (andyx_topic_waiting_dead_letters{job="andyx"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }} has had unhandled dead letters for an hour"
          action: "Inspect them with andyx-cli dead list TOPIC. Then redrive them, or purge the dead-letter topic."
      - alert: AndyXMessagesExpired
        expr: sum by (topic, subscription) (increase(andyx_subscription_expired_messages_total{job="andyx"}[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Retention deleted messages of {{ $labels.topic }} that subscription {{ $labels.subscription }} had not acknowledged"
          action: "Let the consumers catch up, or raise the topic's hard or size retention."
      # A lost message stays in the gauge, so this fires for one hour after each new loss.
      - alert: AndyXMessagesLost
        expr: >-
          sum by (topic) (andyx_topic_lost_messages{job="andyx"})
          > (sum by (topic) (andyx_topic_lost_messages{job="andyx"} offset 1h)
             or 0 * sum by (topic) (andyx_topic_lost_messages{job="andyx"}))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }} has lost messages that were corrupt on every replica"
          action: "Run andyx-cli topic describe TOPIC to see their offsets, send them again, and replace the disks."
      - alert: AndyXCompactionBehind
        expr: andyx_topic_compaction_lag_seconds{job="andyx"} > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Compaction of {{ $labels.topic }} on {{ $labels.instance }} has been due for more than an hour"
          action: "Run andyx-cli topic compact TOPIC --status. If the cleaner is always busy, raise min-dirty-ratio or add nodes."
      - alert: AndyXCompactionFailing
        expr: andyx_topic_compaction_failing_replicas{job="andyx"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Compaction of {{ $labels.topic }} fails on {{ $labels.instance }}, so the topic keeps growing"
          action: "Run andyx-cli topic compact TOPIC --status to see the error."
      - alert: AndyXKeyIndexFailing
        expr: andyx_topic_key_index_failing_replicas{job="andyx"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The key index of {{ $labels.topic }} cannot be updated on {{ $labels.instance }}"
          action: "Check the node's log and its disks."
      - alert: AndyXKeyIndexBehind
        expr: andyx_topic_key_index_building_replicas{job="andyx"} > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The key index of {{ $labels.topic }} on {{ $labels.instance }} has been behind for 30 minutes"
          action: "Run andyx-cli cluster status to see whether key requests fail."
      - alert: AndyXTransactionOpenTooLong
        expr: andyx_oldest_open_transaction_seconds{job="andyx"} > 900 and on () max(andyx_problems{job="andyx", code="open_transaction"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has been open for 15 minutes, and holds back the readers of its partitions"
          action: "Run andyx-cli transaction list. If the state is Ongoing, restart its producer or run andyx-cli transaction abort ID. Otherwise, start the nodes that are offline."
      - alert: AndyXZoneViolation
        expr: max(andyx_zone_violations{job="andyx"}) > 0 or max(andyx_voter_zone_violation{job="andyx"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Replicas or metadata voters are not spread over the zones, so the loss of one zone may stop writes"
          action: "Run andyx-cli cluster status. Restart the offline nodes, and resume balancing if it is paused."
      - alert: AndyXLimitNearlyReached
        expr: max by (tenant, limit) (andyx_limit_usage_ratio{job="andyx"}) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its limit {{ $labels.limit }}"
          action: "Delete what the tenant no longer uses, and make its applications reuse their ids. For groups and transactional ids, you can also raise memory-limit. See docs/operate/limits-and-expiry.md."
      - alert: AndyXClockWrong
        expr: andyx_clock_error_seconds{job="andyx"} != 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} disagrees with the other nodes"
          action: "Synchronize the clocks of all nodes, for example with NTP."
      - alert: AndyXMetadataStoreRepaired
        expr: increase(andyx_metadata_store_repairs_total{job="andyx"}[1h]) > 0 or (andyx_metadata_store_repairs_total{job="andyx"} > 0 and andyx_uptime_seconds{job="andyx"} < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The metadata store lost confirmed changes, and {{ $labels.instance }} restored them"
          action: "Check why the database lost data."
      - alert: AndyXBackupOld
        expr: max(andyx_backup_age_seconds{job="andyx"}) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The newest consistent backup is {{ $value | humanizeDuration }} old"
          action: "Run andyx-cli backup status. If backup-interval-ms is an hour or more, raise the threshold of this alert. See docs/operate/backups.md."
      - alert: AndyXBackupFailing
        expr: max(andyx_backup_failing{job="andyx"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "No attempt has given a consistent backup for 15 minutes"
          action: "Run andyx-cli backup status for the cause and the remedy. See docs/operate/backups.md."
      - alert: AndyXObjectDamaged
        expr: max(andyx_backup_problem{job="andyx", problem="object_damaged"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The object store has a damaged object that the cluster has not repaired"
          action: "Run andyx-cli backup status for the object and the remedy. See docs/operate/verify-backups.md."
      - alert: AndyXTieredReaderStuck
        expr: max(andyx_backup_problem{job="andyx", problem="reader_stuck"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Consumers cannot read tiered messages"
          action: "Run andyx-cli backup status for the object and its offsets. See docs/reference/behavior/backups.md."
      - alert: AndyXSweepStalled
        expr: max(andyx_backup_problem{job="andyx", problem="sweep_stalled"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Deleted data is not leaving the object store"
          action: "Run andyx-cli backup status for the cause and the remedy. See docs/operate/backups.md."
      - alert: AndyXVerificationStalled
        expr: max(andyx_backup_problem{job="andyx", problem="verification_stalled"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The objects of the newest backup are not being verified"
          action: "Run andyx-cli backup status for the cause and the remedy. See docs/operate/verify-backups.md."
      - alert: AndyXBackupStateUnknown
        expr: max(andyx_backup_problem{job="andyx", problem="backup_state_unknown"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The controller does not know the whole state of backups"
          action: "Run andyx-cli backup status to see what is missing. See docs/operate/backups.md."
