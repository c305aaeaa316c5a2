# Scrape each cluster as one job. "and on (job) sluice_build_info" excludes Kafka clusters, which use the same names.
# Every "by" keeps the namespace, by which the Prometheus Operator routes an alert. Add any other label that you route by.
#
# One fault raises one alert: "unless ALERTS" holds back a rule while an alert that explains it fires. A pending alert
# holds back nothing, so no fault goes unreported, even if you delete a rule. A rule must come after those that hold it
# back, and must wait at least as long.
groups:
  - name: sluice
    rules:
      - alert: SluiceNoController
        # If only the scrape of the controller fails, the other nodes still report that they have one.
        expr: >-
          sum by (job, namespace) (kafka_controller_kafkacontroller_activecontrollercount or 0 * sluice_build_info) == 0 and on (job) sluice_build_info
          unless on (job) (up == 0 and on (job)
          (kafka_controller_kafkacontroller_activecontrollercount unless on (job, instance) sluice_problems{kind="no_controller"}))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no active controller."
          description: >-
            Metadata cannot change, and partitions may be offline. Check that a majority of the brokers is running and connected.
            {{- range printf `up{job=%q} == 0` $labels.job | query | sortByLabel `instance` }} {{ .Labels.instance }} is down.{{ end }}
      - alert: SluiceSeveralControllers
        # It explains no other fault, so it holds back nothing.
        expr: sum by (job, namespace) (kafka_controller_kafkacontroller_activecontrollercount) > 1 and on (job) sluice_build_info
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers."
          description: "Its nodes belong to different clusters, or one is scraped twice. Check their seeds, and scrape each cluster as its own job."
      - alert: SluiceNoTargets
        # A pod that cannot be scheduled is not a target. After a deliberate removal, the alert ends in an hour.
        expr: count by (job, namespace) (last_over_time(sluice_build_info[1h])) unless on (job) (up or sluice_build_info)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus no longer finds any node of {{ $labels.job }}."
          description: "Check that the pods are running, and Prometheus's service discovery."
      - alert: SluiceOfflinePartitions
        expr: sum by (job, namespace) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0 and on (job) sluice_build_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader."
          description: >-
            Reads and writes fail. Run sluice cluster health.
            {{- range printf `up{job=%q} == 0` $labels.job | query | sortByLabel `instance` }} {{ .Labels.instance }} is down.{{ end }}
      - alert: SluiceUnderMinISR
        expr: >-
          sum by (job, namespace) (kafka_server_replicamanager_underminisrpartitioncount) > 0 and on (job) sluice_build_info
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are below min.insync.replicas."
          description: >-
            Writes with acks=all fail. Run sluice cluster health.
            {{- range printf `up{job=%q} == 0` $labels.job | query | sortByLabel `instance` }} {{ .Labels.instance }} is down.{{ end }}
      - alert: SluiceBrokerDown
        # The name identifies a job in which no target has ever responded. In a job that also scrapes other programs,
        # only a target that was a broker counts. An outage holds back only the brokers that failed with it: not one
        # whose alert already fires, nor one that fails later.
        expr: >-
          (up{job=~"(.*/)?[^/]*sluice[^/]*"} == 0
          or (up == 0 and on (job, instance) last_over_time(sluice_build_info[1d]))
          or (up == 0 and on (job) last_over_time(sluice_build_info[1d])
          unless on (job) (max_over_time(up[1d]) == 1 unless on (job, instance) last_over_time(sluice_build_info[1d]))))
          unless (up and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR)"}
          unless on (job, instance) ALERTS{alertstate="firing", alertname="SluiceBrokerDown"}
          unless (up offset 5m == 1 and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR)"} offset 5m))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "Check the broker's process and log, and the address and login with which Prometheus scrapes it. If its disk or machine is lost, see sluice docs maintain#replace-a-dead-broker."
      - alert: SluiceBrokerFenced
        # The broker responds to Prometheus, or it is no longer a target, like a pod that cannot be scheduled. An alert
        # that fired while the broker was still connected does not explain it, nor do failed scrapes if a node is no target.
        expr: >-
          max by (job, namespace, node) (sluice_peer_up == 0 and on (job, instance) kafka_controller_kafkacontroller_fencedbrokercount > 0)
          unless on (job, node) (
          sluice_peer_up and on (job) (
          count by (job, namespace) (ALERTS{alertstate="firing", alertname="SluiceBrokerDown"}) >= max by (job, namespace) (kafka_controller_kafkacontroller_fencedbrokercount)
          unless count by (job, namespace) (up) <= max by (job, namespace) (count by (job, namespace, instance) (sluice_peer_up))
          or ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR)"})
          unless on (job, node) ALERTS{alertstate="firing", alertname="SluiceBrokerFenced"}
          unless on (job, node) (
          sluice_peer_up offset 10m == 1
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown)"} offset 10m
          unless on (job) (ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown)"}
          unless ALERTS{alertstate="firing"} offset 10m)))
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "The controller of {{ $labels.job }} has lost contact with broker {{ $labels.node }}."
          description: "Check that broker, the network and the peer credentials. Run sluice cluster health."
      - alert: SluiceDiskFull
        expr: sluice_data_directory_low == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects records because its disk is full."
          description: "Enlarge the volume, or delete records that are no longer needed. A retention limit on a queue also deletes unfinished jobs."
      - alert: SluiceDiskFilling
        # Writes fail when the headroom is 0. Retention frees space in steps, so the first "unless" waits until the
        # headroom is clearly below a level from which it has recovered on each of the past two days. One day is not
        # enough, because an operator may have freed the space.
        expr: >-
          predict_linear(sluice_volume_headroom_bytes[1h], 6 * 3600) < 0
          and sluice_volume_headroom_bytes < 0.3 * sluice_volume_size_bytes
          unless (sluice_volume_headroom_bytes >= 0.9 * (min_over_time(sluice_volume_headroom_bytes[1d] offset 1h) > 0)
          unless sluice_volume_headroom_bytes < 0.9 * min_over_time(sluice_volume_headroom_bytes[1d] offset 25h))
          unless on (job, instance) ALERTS{alertstate="firing", alertname="SluiceDiskFull"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "At the rate of the last hour, the disk of {{ $labels.instance }} is full within 6 hours."
          description: "Enlarge the volume, or find the large topics with sluice cluster log-dirs --by topic and lower their retention."
      - alert: SluiceOfflineReplicas
        expr: >-
          kafka_server_replicamanager_offlinereplicacount > 0 and on (job) sluice_build_info
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR)"}
          unless on (job, instance) ALERTS{alertstate="firing", alertname="SluiceDiskFull"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} are offline."
          description: "Check the broker's log and disk."
      - alert: SluicePeerUnreachable
        expr: >-
          min by (job, namespace, node) (sluice_peer_up) == 0
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR|BrokerDown|BrokerFenced)"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A peer cannot reach broker {{ $labels.node }} of {{ $labels.job }}."
          description: "Check that broker, the network and the peer credentials."
      - alert: SluiceUnderReplicated
        expr: >-
          sum by (job, namespace) (kafka_server_replicamanager_underreplicatedpartitions) > 0 and on (job) sluice_build_info
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|OfflinePartitions|UnderMinISR|BrokerFenced|DiskFull|OfflineReplicas|PeerUnreachable)"}
          unless on (job) (ALERTS{alertstate="firing", alertname="SluiceBrokerDown"} and on (job) sluice_problems{kind="broker_fenced"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are under-replicated."
          description: "Do not restart another broker. Run sluice cluster health."
      - alert: SluiceFileDescriptors
        expr: process_open_fds / process_max_fds > 0.8 and on (job) sluice_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors."
          description: "Raise the limit, or look for clients that leak connections."
      - alert: SluiceCertificateExpiring
        expr: >-
          sluice_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless (sluice_tls_certificate_expiry_timestamp_seconds < time()
          and on (job) ALERTS{alertstate="firing", alertname="SluiceProblem", kind=~"(peer_)?certificate_expired"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days."
          description: "Renew the certificate in the {{ $labels.store }}."
      - alert: SluiceCertificateReloadFailed
        expr: sluice_tls_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Listener {{ $labels.listener }} on {{ $labels.instance }} still uses its previous certificate."
          description: "The broker's log has the cause."
      - alert: SluiceConsumerLag
        # The last line spares groups that never commit. If all of yours commit, remove it.
        expr: >-
          max by (job, namespace, consumergroup, topic) (kafka_consumergroup_lag_seconds{consumergroup!~"sluice-redrive-.+"}) > 900
          and on (job) sluice_build_info
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
          and on (job, consumergroup) kafka_consumergroup_current_offset_sum
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} is over 15 minutes behind on {{ $labels.topic }}."
          description: "Run sluice group describe for the cause."
      - alert: SluicePreparedTransaction
        expr: >-
          sluice_transactions_prepared_oldest_seconds > 300
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A prepared transaction on {{ $labels.instance }} is blocking read_committed consumers."
          description: "Run sluice txn list, and check the application that must complete it."
      - alert: SluiceQueueSaturated
        expr: >-
          max by (job, namespace, group, topic) (sluice_share_saturated) == 1
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} cannot read further in {{ $labels.topic }}."
          description: "Too many records are waiting for a delay, a key or the dead-letter topic."
      - alert: SluiceDeadLetters
        expr: sum by (job, namespace, topic) (sluice_redrive_pending_dead_letters) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }} has {{ $value }} pending dead letters."
          description: "Run sluice redrive {{ $labels.topic }} --list to see why. Fix the cause, then run it without --list."
      - alert: SluiceMirrorFailing
        expr: >-
          sum by (job, namespace, mirror) (sluice_mirror_partition_failing or sluice_mirror_problems) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is failing to copy from its source."
          description: "Run sluice mirror status."
      - alert: SluiceObjectStorageUnusable
        # Only the report of the broker that is cut off is an effect of SluiceBrokerFenced.
        expr: >-
          min by (job, namespace) (sluice_remote_owned
          unless on (job, instance) (sluice_problems{kind="no_controller"} and on (job) ALERTS{alertstate="firing", alertname="SluiceBrokerFenced"})) == 0
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The object storage is unreachable or full, or the cluster does not own it."
          description: "Uploads and backups are stopped, and local disks fill. Run sluice remote status."
      - alert: SluiceTieredPartitionFailing
        expr: >-
          sum by (job, namespace, topic) (sluice_remote_partitions_failing) > 0
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|ObjectStorageUnusable)"}
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }} has stopped uploads, a stale backup or a bad object."
          description: "Run sluice remote status and sluice remote verify."
      - alert: SluiceObjectsExpiring
        expr: sum by (job, namespace, topic) (sluice_remote_partitions_expiring) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The bucket will delete objects of {{ $labels.topic }} before their retention ends."
          description: "Remove the lifecycle rule that sluice cluster health names, or shorten the topic's retention."
      - alert: SluiceUploadLag
        expr: >-
          max by (job, namespace, topic) (sluice_remote_pending_oldest_seconds) > on (job, namespace) group_left 2 * max by (job, namespace) (sluice_remote_upload_interval_seconds) + 60
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|ObjectStorageUnusable)"}
          unless on (job, topic) ALERTS{alertstate="firing", alertname="SluiceTieredPartitionFailing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Records of {{ $labels.topic }} are not uploaded in time."
          description: "They would be lost with the cluster. Run sluice remote status."
      - alert: SluiceBackupLate
        expr: >-
          max by (job, namespace) (sluice_remote_backup_age_seconds
          unless on (job, instance) (sluice_problems{kind="no_controller"} and on (job) ALERTS{alertstate="firing", alertname="SluiceBrokerFenced"}))
          > 2 * max by (job, namespace) (sluice_remote_upload_interval_seconds) + 60
          unless on (job) ALERTS{alertstate="firing", alertname=~"Sluice(NoController|ObjectStorageUnusable)"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The metadata is not backed up in time."
          description: "See the active controller's log."
      - alert: SluiceRisk
        # These warnings put records at risk. A slow disk comes and goes with the load, so a short gap does not count.
        expr: >-
          max by (job, namespace, kind) (max_over_time(sluice_problems{severity="warning",
          kind=~"disk_slow|disk_filling|no_fault_tolerance|no_backup|quorum_in_one_rack|repair_lacks_space|storage_ephemeral|zookeeper_ignored|background_job_failing|unread_expiring"}[3m])
          unless on (job, instance, kind) (
          sluice_problems{kind="disk_filling"}
          and on (job, instance) ALERTS{alertstate="firing", alertname=~"Sluice(DiskFull|DiskFilling)"}
          or sluice_problems{kind="background_job_failing"}
          and on (job, instance) ALERTS{alertstate="firing", alertname=~"Sluice(DiskFull|OfflineReplicas)"})) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
          unless on (job, kind) (
          sluice_problems{kind="disk_slow"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceUnderReplicated"}
          or sluice_problems{kind="repair_lacks_space"}
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown|BrokerFenced)"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has a warning of kind {{ $labels.kind }}."
          description: "Run sluice cluster health for the cause and the remedy."
      - alert: SluiceProblem
        expr: >-
          max by (job, namespace, kind) (sluice_problems{severity="error"}
          unless on (job, instance, kind) (
          sluice_problems{kind="writes_failing"}
          and on (job, instance) ALERTS{alertstate="firing", alertname="SluiceDiskFull"})) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
          unless on (job, kind) (
          sluice_problems{kind=~"broker_fenced|controller_down|peer_rejected"}
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown|BrokerFenced|PeerUnreachable)"}
          or sluice_problems{kind=~"no_controller|leaderless|leader_unknown|remote_unusable|remote_backup_late"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceBrokerFenced"}
          or sluice_problems{kind=~"leaderless|leader_unknown|replica_unusable|queue_stalled"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceOfflinePartitions"}
          or sluice_problems{kind=~"under_min_isr|no_quorum|commit_stalled"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceUnderMinISR"}
          or sluice_problems{kind=~"under_replicated|catching_up"}
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown|BrokerFenced|DiskFull|OfflineReplicas|PeerUnreachable|UnderReplicated)"}
          or sluice_problems{kind="catching_up"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceRisk", kind="disk_slow"}
          or sluice_problems{kind=~"disk_full|replica_unusable"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceDiskFull"}
          or sluice_problems{kind="replica_unusable"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceOfflineReplicas"}
          or sluice_problems{kind="certificate_reload_failed"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceCertificateReloadFailed"}
          or sluice_problems{kind="transaction_hung"}
          and on (job) ALERTS{alertstate="firing", alertname="SluicePreparedTransaction"}
          or sluice_problems{kind="queue_saturated"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceQueueSaturated"}
          or sluice_problems{kind=~"mirror_stopped|mirror_stalled"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceMirrorFailing"}
          or sluice_problems{kind=~"remote_.+"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceObjectStorageUnusable"}
          or sluice_problems{kind=~"remote_stopped|remote_stale|remote_bad_object|remote_upload_lag"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceTieredPartitionFailing"}
          or sluice_problems{kind="remote_expiring"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceObjectsExpiring"}
          or sluice_problems{kind=~"remote_upload_lag|remote_upload_failing"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceUploadLag"}
          or sluice_problems{kind=~"remote_backup_late|remote_upload_failing"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceBackupLate"})
        for: 12m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has a problem of kind {{ $labels.kind }}."
          description: "Run sluice cluster health for the cause and the remedy."
      - alert: SluiceRisk
        expr: >-
          max by (job, namespace, kind) (sluice_problems{severity="warning",
          kind!~"disk_slow|disk_filling|no_fault_tolerance|no_backup|quorum_in_one_rack|repair_lacks_space|storage_ephemeral|zookeeper_ignored|background_job_failing|unread_expiring"}
          unless on (job, instance, kind) (
          sluice_problems{kind="wal_disk_full"}
          and on (job, instance) ALERTS{alertstate="firing", alertname=~"Sluice(DiskFull|DiskFilling)"})) > 0
          unless on (job) ALERTS{alertstate="firing", alertname="SluiceNoController"}
          unless on (job, kind) (
          sluice_problems{kind="settings_stale"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceBrokerFenced"}
          or sluice_problems{kind=~"reassignment_behind|leader_racks_unmet|retention_unknown"}
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(OfflinePartitions|UnderMinISR|BrokerDown|BrokerFenced)"}
          or sluice_problems{kind="retention_shortened"}
          and on (job) ALERTS{alertstate="firing", alertname=~"Sluice(DiskFull|DiskFilling)"}
          or sluice_problems{kind="writes_slowed"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceRisk", kind="disk_slow"}
          or sluice_problems{kind="certificate_expiring"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceCertificateExpiring"}
          or sluice_problems{kind="transaction_open"}
          and on (job) ALERTS{alertstate="firing", alertname="SluicePreparedTransaction"}
          or sluice_problems{kind=~"mirror_incomplete|copy_behind"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceMirrorFailing"}
          or sluice_problems{kind=~"replication_direct|remote_purge_failing|copy_behind"}
          and on (job) ALERTS{alertstate="firing", alertname="SluiceObjectStorageUnusable"})
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.job }} has a warning of kind {{ $labels.kind }}."
          description: "Run sluice cluster health for the cause and the remedy."
