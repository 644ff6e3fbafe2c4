# For `promtool test rules`. Series have one sample a minute.
rule_files:
  - ../../../packaging/examples/dblock.rules.yml
evaluation_interval: 1m
tests:
  - name: all is well
    interval: 1m
    input_series:
      - { series: 'dblock_up{instance="web-1"}', values: 1x30 }
      - { series: 'dblock_collected_timestamp_seconds{instance="web-1"}', values: 0+60x30 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 30m, exp_samples: [] }

  - name: the store goes down, and then cron stops
    interval: 1m
    input_series:
      - { series: 'dblock_up{instance="web-1"}', values: 1x4 0x30 }
      - { series: 'dblock_collected_timestamp_seconds{instance="web-1"}', values: 0+60x10 600x30 }
    alert_rule_test:
      - { alertname: DblockStoreDown, eval_time: 6m }
      - alertname: DblockStoreDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: { instance: web-1, severity: critical }
            exp_annotations: { summary: "web-1 cannot use dblock's store, so no job can run there" }
      - { alertname: DblockMetricsStale, eval_time: 20m }
      - alertname: DblockMetricsStale
        eval_time: 21m
        exp_alerts:
          - exp_labels: { instance: web-1, severity: warning }
            exp_annotations: { summary: dblock metrics has not run on web-1 for ten minutes }

  - name: no host writes the file
    alert_rule_test:
      - alertname: DblockMetricsAbsent
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: No host exports dblock's metrics }

  - name: two hosts report a job that has never succeeded, and a wrong line
    interval: 1m
    input_series:
      - { series: 'dblock_key_trouble{instance="web-1",key="report",diagnosis="FAILING"}', values: 1x10 }
      - { series: 'dblock_key_trouble{instance="web-2",key="report",diagnosis="FAILING"}', values: 1x10 }
      - { series: 'dblock_key_trouble{instance="web-1",key="sync",diagnosis="MISMATCH"}', values: 1x10 }
      - { series: 'dblock_key_severity{instance="web-1",key="report"}', values: 3x10 }
      - { series: 'dblock_key_severity{instance="web-2",key="report"}', values: 3x10 }
      - { series: 'dblock_key_severity{instance="web-1",key="sync"}', values: 2x10 }
    alert_rule_test:
      - alertname: DblockJobInTrouble
        eval_time: 5m
        exp_alerts:
          - exp_labels: { key: report, severity: critical }
            exp_annotations: { summary: report is not succeeding; see dblock status }
      - alertname: DblockJobMismatch
        eval_time: 5m
        exp_alerts:
          - exp_labels: { key: sync, severity: warning }
            exp_annotations: { summary: The start times of sync do not match its schedule; see dblock status }

  - name: the severity of a key decides on its alert, whatever the diagnosis
    interval: 1m
    input_series:
      - { series: 'dblock_key_trouble{key="report",diagnosis="FAILING"}', values: 1x10 }
      - { series: 'dblock_key_severity{key="report"}', values: 3x10 }
      - { series: 'dblock_key_trouble{key="slow",diagnosis="STUCK"}', values: 1x10 }
      - { series: 'dblock_key_severity{key="slow"}', values: 2x10 }
      - { series: 'dblock_key_trouble{key="paused",diagnosis="BLOCKED"}', values: 1x10 }
      - { series: 'dblock_key_severity{key="paused"}', values: 1x10 }
      - { series: 'dblock_key_trouble{key="excused",diagnosis="FAILING"}', values: 1x10 }
      - { series: 'dblock_key_severity{key="excused"}', values: 0x10 }
    promql_expr_test:
      - expr: count by (alertname, key) (ALERTS{alertstate="firing",key!=""})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="DblockJobInTrouble",key="report"}', value: 1 }
          - { labels: '{alertname="DblockJobWarning",key="slow"}', value: 1 }

  - name: a host whose file is stale does not silence another
    interval: 1m
    input_series:
      - { series: 'dblock_collected_timestamp_seconds{instance="web-1"}', values: 0x30 }
      - { series: 'dblock_key_severity{instance="web-1",key="report"}', values: 0x30 }
      - { series: 'dblock_key_severity{instance="web-2",key="report"}', values: 3x30 }
    alert_rule_test:
      - alertname: DblockJobInTrouble
        eval_time: 20m
        exp_alerts: &critical
          - exp_labels: { key: report, severity: critical }
            exp_annotations: { summary: report is not succeeding; see dblock status }

  - name: a brief trouble pages nobody, and a page ends 15 minutes after the recovery
    interval: 1m
    input_series:
      - { series: 'dblock_key_severity{key="brief"}', values: 3x3 0x40 }
      - { series: 'dblock_key_severity{key="report"}', values: 3x10 0x30 }
    alert_rule_test:
      - { alertname: DblockJobInTrouble, eval_time: 4m }
      - { alertname: DblockJobInTrouble, eval_time: 10m, exp_alerts: *critical }
      - { alertname: DblockJobInTrouble, eval_time: 24m, exp_alerts: *critical }
      - { alertname: DblockJobInTrouble, eval_time: 26m }

  - name: due times that maintenance has cost are no warning
    interval: 1m
    input_series:
      - { series: 'dblock_key_severity{key="report"}', values: 1x30 0x200 }
      - { series: 'dblock_missed_due_times_total{key="report"}', values: _x31 1x200 }
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{key="report"}[4h])', eval_time: 230m, exp_samples: [] }

  - name: the first miss and each later one fire for an hour
    interval: 1m
    input_series:
      - { series: 'dblock_missed_due_times_total{key="report"}', values: _x10 1x120 3x120 }
    alert_rule_test:
      - alertname: DblockJobMissed
        eval_time: 15m
        exp_alerts: &missed
          - exp_labels: { key: report, severity: warning }
            exp_annotations: { summary: "report is working again, but missed a due time; see dblock status" }
      - { alertname: DblockJobMissed, eval_time: 100m }
      - { alertname: DblockJobMissed, eval_time: 140m, exp_alerts: *missed }
      - { alertname: DblockJobMissed, eval_time: 220m }

  - name: a host whose file is stale keeps no key in trouble, and hides no miss
    interval: 1m
    input_series:
      - { series: 'dblock_collected_timestamp_seconds{instance="web-1"}', values: 0+60x240 }
      - { series: 'dblock_collected_timestamp_seconds{instance="web-2"}', values: 0x240 }
      - { series: 'dblock_up{instance="web-2"}', values: 0x240 }
      - { series: 'dblock_key_trouble{instance="web-1",key="report",diagnosis="FAILING"}', values: 1x10 stale }
      - { series: 'dblock_key_trouble{instance="web-2",key="report",diagnosis="FAILING"}', values: 1x240 }
      - { series: 'dblock_key_trouble{instance="web-2",key="sync",diagnosis="MISMATCH"}', values: 1x240 }
      - { series: 'dblock_key_severity{instance="web-1",key="report"}', values: 3x10 stale }
      - { series: 'dblock_key_severity{instance="web-2",key="report"}', values: 3x240 }
      - { series: 'dblock_key_severity{instance="web-2",key="sync"}', values: 2x240 }
      - { series: 'dblock_missed_due_times_total{instance="web-1",key="report"}', values: _x100 1x140 }
      - { series: 'dblock_missed_due_times_total{instance="web-2",key="report"}', values: 9x240 }
    alert_rule_test:
      - { alertname: DblockStoreDown, eval_time: 30m }
      - { alertname: DblockJobInTrouble, eval_time: 30m }
      - { alertname: DblockJobMismatch, eval_time: 30m }
      - { alertname: DblockJobMissed, eval_time: 110m, exp_alerts: *missed }
      - { alertname: DblockJobMissed, eval_time: 180m }

  - name: the misses of staging do not hide one of production
    interval: 1m
    input_series:
      - { series: 'dblock_missed_due_times_total{instance="a",env="staging",key="report"}', values: 9x120 }
      - { series: 'dblock_missed_due_times_total{instance="b",env="production",key="report"}', values: _x100 1x20 }
    alert_rule_test:
      - alertname: DblockJobMissed
        eval_time: 110m
        exp_alerts:
          - exp_labels: { env: production, key: report, severity: warning }
            exp_annotations: { summary: "report is working again, but missed a due time; see dblock status" }

  - name: a named key is unknown for a day, with a short outage, and another runs in time
    interval: 1m
    input_series:
      - { series: 'dblock_key_known{instance="web-1",key="bakcup"}', values: 0x600 stale _x10 0x900 }
      - { series: 'dblock_key_known{instance="web-1",key="report"}', values: 0x1400 1x110 }
    alert_rule_test:
      - { alertname: DblockKeyUnknown, eval_time: 23h59m }
      - alertname: DblockKeyUnknown
        eval_time: 24h
        exp_alerts:
          - exp_labels: { key: bakcup, severity: warning }
            exp_annotations:
              summary: The store has no record of bakcup; check the key in the entry for dblock metrics
