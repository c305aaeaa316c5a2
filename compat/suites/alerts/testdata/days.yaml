rule_files: [../../../../cmd/sluice/packaging/chart/monitoring/alerts.yaml]
evaluation_interval: 5m
tests:
  - name: targets that were never scraped, or not for days
    interval: 5m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x600}
      - {series: 'sluice_build_info{job="s",instance="a"}', values: 1x600}
      - {series: 'sluice_build_info{job="s",instance="long-down"}', values: 1 stale}
      - {series: 'up{job="s",instance="a"}', values: 1x600}
      - {series: 'up{job="s",instance="long-down"}', values: 1 0x600}
      - {series: 'up{job="s",instance="misspelled"}', values: 0x600}
      - {series: 'up{job="sluice-production",instance="no-login"}', values: 0x600}
      - {series: 'up{job="data/main-sluice",instance="pod"}', values: 0x600}
      - {series: 'up{job="sluice/postgres",instance="other"}', values: 0x600}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SluiceBrokerDown",alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{instance="long-down"}', value: 1}
          - {labels: '{instance="misspelled"}', value: 1}
          - {labels: '{instance="no-login"}', value: 1}
          - {labels: '{instance="pod"}', value: 1}
  - name: a disk that fills raises the alert hours before writes fail
    interval: 5m
    input_series:
      # Both have no headroom left after 25 hours. The second was full 20 hours earlier.
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="steady",volume="data"}', values: 6000-20x300}
      - {series: 'sluice_volume_size_bytes{job="s",instance="steady",volume="data"}', values: 10000x360}
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="again",volume="data"}', values: 0x59 4800-20x240}
      - {series: 'sluice_volume_size_bytes{job="s",instance="again",volume="data"}', values: 10000x360}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="SluiceDiskFilling"}', eval_time: 18h, exp_samples: []}
      - expr: count by (instance) (ALERTS{alertname="SluiceDiskFilling",alertstate="firing"})
        eval_time: 19h30m
        exp_samples:
          - {labels: '{instance="steady"}', value: 1}
          - {labels: '{instance="again"}', value: 1}
  - name: a disk that was nearly full once raises the alert as early the next time
    interval: 5m
    input_series:
      # It is level for a day, and is emptied with 25 minutes left after 34 hours. It has no headroom left after 48 hours.
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="rescued",volume="data"}', values: 4900x287 4900-40x120 6680-40x167}
      - {series: 'sluice_volume_size_bytes{job="s",instance="rescued",volume="data"}', values: 10000x600}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SluiceDiskFilling",alertstate="firing"})
        eval_time: 43h
        exp_samples:
          - {labels: '{instance="rescued"}', value: 1}
  - name: retention, a low but level disk and a burst on an empty disk raise no alert
    interval: 5m
    input_series:
      # Retention frees space every 4 hours, at slightly different levels. The first cycle looks like a disk that fills.
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="sawtooth",volume="data"}', values: 2900-50x47 2950-50x47 2870-50x47 2900-50x47 2860-50x47 2900-50x47}
      - {series: 'sluice_volume_size_bytes{job="s",instance="sawtooth",volume="data"}', values: 10000x360}
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="level",volume="data"}', values: 500x288}
      - {series: 'sluice_volume_size_bytes{job="s",instance="level",volume="data"}', values: 10000x360}
      - {series: 'sluice_volume_headroom_bytes{job="s",instance="burst",volume="data"}', values: 9000x100 9000-200x24 4200x163}
      - {series: 'sluice_volume_size_bytes{job="s",instance="burst",volume="data"}', values: 10000x360}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="SluiceDiskFilling",alertstate="firing"}[19h])', eval_time: 23h30m, exp_samples: []}
