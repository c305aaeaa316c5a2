# The alert of one fault must not hide a second, unrelated one.
rule_files: [../../../../cmd/sluice/packaging/chart/monitoring/alerts.yaml]
tests:
  - name: a job with two clusters still reports their faults
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x20}
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="b"}', values: 1x20}
      - {series: 'sluice_problems{job="s",instance="b",kind="disk_stalled",severity="error"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceSeveralControllers"}', value: 1}
          - {labels: '{alertname="SluiceProblem"}', value: 1}
  - name: a failed scrape does not hide a second controller
    interval: 1m
    input_series:
      - {series: 'up{job="s",instance="c"}', values: 0x20}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x20}
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="b"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceSeveralControllers"}', value: 1}
          - {labels: '{alertname="SluiceBrokerDown"}', value: 1}
  - name: the only pod of one cluster cannot be scheduled, and that of another restarts
    interval: 1m
    input_series:
      - {series: 'up{job="gone",instance="a"}', values: 1 stale}
      - {series: 'sluice_build_info{job="gone",instance="a"}', values: 1 stale}
      - {series: 'up{job="back",instance="a"}', values: 1 stale _ 1x20}
      - {series: 'sluice_build_info{job="back",instance="a"}', values: 1 stale _ 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="back",instance="a"}', values: 1 stale _ 1x20}
    promql_expr_test:
      - expr: count by (alertname, job) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceNoTargets",job="gone"}', value: 1}
  - name: broker 3 is fenced long after another alert has begun
    interval: 1m
    input_series:
      # The scrape of a healthy broker fails, and then the pod of broker 3 cannot be scheduled.
      - {series: 'up{job="scrape",instance="a"}', values: 1x60}
      - {series: 'up{job="scrape",instance="b"}', values: 0x60}
      - {series: 'sluice_build_info{job="scrape",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="scrape",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="scrape",instance="a"}', values: 0x20 1x39}
      - {series: 'sluice_peer_up{job="scrape",instance="a",node="3"}', values: 1x19 0x40}
      # A forgotten partition is offline, and then the same happens.
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="offline",instance="a"}', values: 1x60}
      - {series: 'sluice_build_info{job="offline",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="offline",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="offline",instance="a"}', values: 0x20 1x39}
      - {series: 'sluice_peer_up{job="offline",instance="a",node="3"}', values: 1x19 0x40}
      # Two of five brokers die, and both remain targets.
      - {series: 'up{job="dead",instance="a"}', values: 1x60}
      - {series: 'up{job="dead",instance="b"}', values: 0x60}
      - {series: 'up{job="dead",instance="c"}', values: 1x19 0x40}
      - {series: 'sluice_build_info{job="dead",instance="c"}', values: 1x19 stale}
      - {series: 'sluice_build_info{job="dead",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="dead",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="dead",instance="a"}', values: 1x20 2x39}
      - {series: 'sluice_peer_up{job="dead",instance="a",node="2"}', values: 0x60}
      - {series: 'sluice_peer_up{job="dead",instance="a",node="3"}', values: 1x19 0x40}
    promql_expr_test:
      - expr: count by (job, node) (last_over_time(ALERTS{alertstate="firing",alertname="SluiceBrokerFenced"}[1d]))
        eval_time: 60m
        exp_samples: &fenced
          - {labels: '{job="scrape",node="3"}', value: 1}
          - {labels: '{job="offline",node="3"}', value: 1}
      - expr: count by (job, node) (ALERTS{alertstate="firing",alertname="SluiceBrokerFenced"})
        eval_time: 60m
        exp_samples: *fenced
  - name: the scrape of broker 2 fails at the moment when the pod of broker 3 disappears
    interval: 1m
    input_series:
      - {series: 'up{job="s",instance="a"}', values: 1x60}
      - {series: 'up{job="s",instance="b"}', values: 1x19 0x40}
      - {series: 'up{job="s",instance="c"}', values: 1x19 stale}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x60}
      - {series: 'sluice_build_info{job="s",instance="b"}', values: 1x19 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x60}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="s",instance="a"}', values: 0x19 1x40}
      - {series: 'sluice_peer_up{job="s",instance="a",node="2"}', values: 1x60}
      - {series: 'sluice_peer_up{job="s",instance="a",node="3"}', values: 1x19 0x40}
    promql_expr_test:
      - expr: count by (alertname, instance, node) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="SluiceBrokerDown",instance="b"}', value: 1}
          - {labels: '{alertname="SluiceBrokerFenced",node="3"}', value: 1}
  - name: a fenced broker hides only its own reports about object storage
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="bucket",instance="a"}', values: 1x30}
      - {series: 'sluice_peer_up{job="bucket",instance="a",node="3"}', values: 0x30}
      - {series: 'sluice_remote_owned{job="bucket",instance="a"}', values: 0x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="backup",instance="a"}', values: 1x30}
      - {series: 'sluice_peer_up{job="backup",instance="a",node="3"}', values: 0x30}
      - {series: 'sluice_remote_upload_interval_seconds{job="backup",instance="a"}', values: 300x30}
      - {series: 'sluice_remote_backup_age_seconds{job="backup",instance="a"}', values: 1000x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="cut-off",instance="a"}', values: 1x30}
      - {series: 'sluice_peer_up{job="cut-off",instance="a",node="3"}', values: 0x30}
      - {series: 'sluice_remote_owned{job="cut-off",instance="a"}', values: 1x30}
      - {series: 'sluice_problems{job="cut-off",instance="c",kind="no_controller",severity="error"}', values: 1x30}
      - {series: 'sluice_remote_owned{job="cut-off",instance="c"}', values: 0x30}
      - {series: 'sluice_remote_upload_interval_seconds{job="cut-off",instance="c"}', values: 300x30}
      - {series: 'sluice_remote_backup_age_seconds{job="cut-off",instance="c"}', values: 1000x30}
    promql_expr_test:
      - expr: count by (alertname, job) (last_over_time(ALERTS{alertstate="firing",alertname!="SluiceBrokerFenced"}[1d]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceObjectStorageUnusable",job="bucket"}', value: 1}
          - {labels: '{alertname="SluiceBackupLate",job="backup"}', value: 1}
  - name: a full disk hides no fault of another broker's disk
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x20}
      - {series: 'sluice_data_directory_low{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_server_replicamanager_offlinereplicacount{job="s",instance="a"}', values: 1x20}
      - {series: 'kafka_server_replicamanager_offlinereplicacount{job="s",instance="b"}', values: 1x20}
      - {series: 'sluice_problems{job="s",instance="a",kind="background_job_failing",severity="warning"}', values: 1x20}
      - {series: 'sluice_problems{job="s",instance="c",kind="background_job_failing",severity="warning"}', values: 1x20}
      - {series: 'sluice_problems{job="s",instance="c",kind="disk_filling",severity="warning"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance, kind) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceDiskFull",instance="a"}', value: 1}
          - {labels: '{alertname="SluiceOfflineReplicas",instance="b"}', value: 1}
          - {labels: '{alertname="SluiceRisk",kind="background_job_failing"}', value: 1}
          - {labels: '{alertname="SluiceRisk",kind="disk_filling"}', value: 1}
  - name: a full disk hides failing writes and a full log volume only on its own broker
    interval: 1m
    input_series:
      - {series: 'sluice_build_info{job="own",instance="a"}', values: 1x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="own",instance="a"}', values: 1x70}
      - {series: 'sluice_data_directory_low{job="own",instance="a"}', values: 1x70}
      - {series: 'sluice_problems{job="own",instance="a",kind="writes_failing",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="own",instance="a",kind="wal_disk_full",severity="warning"}', values: 1x70}
      - {series: 'sluice_build_info{job="other",instance="a"}', values: 1x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="other",instance="a"}', values: 1x70}
      - {series: 'sluice_data_directory_low{job="other",instance="a"}', values: 1x70}
      - {series: 'sluice_problems{job="other",instance="b",kind="writes_failing",severity="error"}', values: 1x70}
      - {series: 'sluice_problems{job="other",instance="b",kind="wal_disk_full",severity="warning"}', values: 1x70}
    promql_expr_test:
      - expr: count by (job, kind) (ALERTS{alertstate="firing", kind!=""})
        eval_time: 70m
        exp_samples:
          - {labels: '{job="other",kind="writes_failing"}', value: 1}
          - {labels: '{job="other",kind="wal_disk_full"}', value: 1}
  - name: an expired certificate does not hide the next one to expire
    interval: 1m
    input_series:
      - {series: 'sluice_tls_certificate_expiry_timestamp_seconds{job="s",instance="a",listener="OLD",store="keystore"}', values: 0x30}
      - {series: 'sluice_tls_certificate_expiry_timestamp_seconds{job="s",instance="a",listener="TLS",store="keystore"}', values: 86400x30}
      - {series: 'sluice_problems{job="s",instance="a",kind="certificate_expired",severity="error"}', values: 1x30}
    promql_expr_test:
      - expr: count by (alertname, listener) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceProblem"}', value: 1}
          - {labels: '{alertname="SluiceCertificateExpiring",listener="TLS"}', value: 1}
