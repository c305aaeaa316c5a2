rule_files: [../../../../cmd/sluice/packaging/chart/monitoring/alerts.yaml]
tests:
  - name: a restart and a failing Kafka cluster raise no alert
    interval: 1m
    input_series:
      - {series: 'up{job="s",instance="a"}', values: 1 1 0 1x20}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1 1 stale 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1 1 stale 1x20}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="b"}', values: 0 0 9 9 0x20}
      - {series: 'up{job="kafka",instance="k"}', values: 0x20}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka",instance="k"}', values: 5x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: []}
  - name: one broker is down and the other waits for a quorum
    interval: 1m
    input_series:
      - {series: 'up{job="s",instance="a"}', values: 1 0x20}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1 stale}
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceNoController"}', value: 1}
    alert_rule_test:
      - alertname: SluiceNoController
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: s, severity: critical}
            exp_annotations:
              summary: s has no active controller.
              description: >-
                Metadata cannot change, and partitions may be offline. Check that a majority of the brokers is running and connected.
                a is down.
  - name: a job that also scrapes other programs
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="pods",instance="a"}', values: 1x20}
      - {series: 'sluice_build_info{job="pods",instance="a"}', values: 1x20}
      - {series: 'sluice_build_info{job="pods",instance="b"}', values: 1 stale}
      - {series: 'up{job="pods",instance="a"}', values: 1x20}
      - {series: 'up{job="pods",instance="b"}', values: 1 0x20}
      - {series: 'up{job="pods",instance="shop"}', values: 1 0x20}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SluiceBrokerDown"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="b"}', value: 1}
  - name: object storage is unreachable from one broker
    interval: 1m
    input_series:
      - {series: 'sluice_remote_owned{job="s",instance="a"}', values: 1 0x40}
      - {series: 'sluice_remote_owned{job="s",instance="b"}', values: 1x40}
      - {series: 'sluice_remote_upload_interval_seconds{job="s",instance="a"}', values: 300x40}
      - {series: 'sluice_remote_backup_age_seconds{job="s",instance="a"}', values: 290x40}
      - {series: 'sluice_remote_pending_oldest_seconds{job="s",instance="a",topic="t"}', values: 0+60x40}
      - {series: 'sluice_remote_pending_oldest_seconds{job="s",instance="b",topic="u"}', values: 290x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceObjectStorageUnusable"}', value: 1}
  - name: a lifecycle rule raises one alert for the topic that outlasts it, until it is removed
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x40}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x40}
      - {series: 'sluice_remote_partitions_expiring{job="s",instance="a",topic="ledger"}', values: 2x30 0x10}
      - {series: 'sluice_remote_partitions_expiring{job="s",instance="a",topic="week"}', values: 0x40}
      - {series: 'sluice_problems{job="s",instance="a",kind="remote_expiring",severity="error"}', values: 1x30 stale}
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceObjectsExpiring",topic="ledger"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 35m, exp_samples: []}
  - name: pending dead letters and a group that never commits are no consumer lag
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x40}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x40}
      - {series: 'kafka_consumergroup_lag_seconds{job="s",consumergroup="sluice-redrive-dlq.jobs",topic="dlq.jobs"}', values: 1000x40}
      - {series: 'kafka_consumergroup_lag_seconds{job="s",consumergroup="billing",topic="orders"}', values: 1000x40}
      - {series: 'kafka_consumergroup_lag_seconds{job="s",consumergroup="never-commits",topic="orders"}', values: 1000x40}
      - {series: 'kafka_consumergroup_current_offset_sum{job="s",consumergroup="billing",topic="other"}', values: 0x40}
      - {series: 'kafka_consumergroup_current_offset_sum{job="s",consumergroup="sluice-redrive-dlq.jobs",topic="dlq.jobs"}', values: 0x40}
      - {series: 'sluice_redrive_pending_dead_letters{job="s",topic="dlq.jobs",partition="0"}', values: 2x40}
      - {series: 'sluice_redrive_pending_dead_letters{job="s",topic="dlq.mail",partition="0"}', values: 2x5 0x35}
    promql_expr_test:
      - expr: count by (topic) (ALERTS{alertname="SluiceDeadLetters",alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{topic="dlq.jobs"}', value: 1}
      - expr: count by (consumergroup) (ALERTS{alertname="SluiceConsumerLag",alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{consumergroup="billing"}', value: 1}
  - name: only the scrape of the active controller fails
    interval: 1m
    input_series:
      - {series: 'up{job="s",instance="a"}', values: 1 0x20}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1 stale}
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="b"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceBrokerDown"}', value: 1}
  - name: a dead broker takes partitions offline, and another broker fails later
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x4 stale}
      - {series: 'sluice_build_info{job="s",instance="c"}', values: 1x24 stale}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x40}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x40}
      - {series: 'up{job="s",instance="a"}', values: 1x40}
      - {series: 'up{job="s",instance="b"}', values: 1x4 0x35}
      - {series: 'up{job="s",instance="c"}', values: 1x24 0x15}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="s",instance="a"}', values: 0x4 2x35}
      - {series: 'sluice_problems{job="s",instance="a",kind="leaderless",severity="error"}', values: _x5 1x35}
      - {series: 'sluice_problems{job="s",instance="a",kind="broker_fenced",severity="error"}', values: _x5 1x35}
    promql_expr_test:
      - expr: count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 24m
        exp_samples:
          - {labels: '{alertname="SluiceOfflinePartitions"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="SluiceOfflinePartitions"}', value: 1}
          - {labels: '{alertname="SluiceBrokerDown",instance="c"}', value: 1}
  - name: the alert of a dead broker does not resolve when the majority is lost
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1 stale}
      - {series: 'sluice_build_info{job="s",instance="c"}', values: 1x9 stale}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x9 0x20}
      - {series: 'sluice_problems{job="s",instance="a",kind="no_controller",severity="error"}', values: _x10 1x20}
      - {series: 'up{job="s",instance="a"}', values: 1x30}
      - {series: 'up{job="s",instance="b"}', values: 1 0x30}
      - {series: 'up{job="s",instance="c"}', values: 1x9 0x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceNoController"}', value: 1}
          - {labels: '{alertname="SluiceBrokerDown",instance="b"}', value: 1}
  - name: a broker in a crash loop is never down for two minutes
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1 stale}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x20}
      - {series: 'up{job="s",instance="a"}', values: 1x20}
      - {series: 'up{job="s",instance="b"}', values: 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="a"}', values: 3x20}
      - {series: 'sluice_problems{job="s",instance="a",kind="under_replicated",severity="error"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceUnderReplicated"}', value: 1}
  - name: the target of a removed broker hides no under-replication
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x20}
      - {series: 'up{job="s",instance="a"}', values: 1x20}
      - {series: 'up{job="s",instance="removed"}', values: 0x20}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="a"}', values: 3x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceBrokerDown"}', value: 1}
          - {labels: '{alertname="SluiceUnderReplicated"}', value: 1}
  - name: a broker is cut off from its peers, but not from Prometheus
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x70}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="s",instance="a"}', values: 1x70}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="a"}', values: 3x70}
      - {series: 'sluice_peer_up{job="s",instance="a",node="3"}', values: 0x70}
      - {series: 'sluice_peer_up{job="s",instance="c",node="1"}', values: 0x70}
      - {series: 'sluice_problems{job="s",instance="a",kind="broker_fenced",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="s",instance="a",kind="under_replicated",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="s",instance="c",kind="no_controller",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="s",instance="c",kind="leaderless",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="s",instance="c",kind="settings_stale",severity="warning"}', values: 1x70}
    promql_expr_test:
      - expr: count by (alertname, node) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="SluiceBrokerFenced",node="3"}', value: 1}
  - name: an expired certificate replaces the warning
    interval: 1m
    input_series:
      - {series: 'sluice_tls_certificate_expiry_timestamp_seconds{job="s",instance="a",listener="TLS",store="keystore"}', values: 4200x90}
      - {series: 'sluice_problems{job="s",instance="a",kind="certificate_expiring",severity="warning"}', values: 1x69 stale}
      - {series: 'sluice_problems{job="s",instance="a",kind="certificate_expired",severity="error"}', values: _x70 1x20}
    promql_expr_test:
      - expr: count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 69m
        exp_samples:
          - {labels: '{alertname="SluiceCertificateExpiring"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="SluiceProblem"}', value: 1}
