# Alerting rules for the file that `dblock metrics --output` writes each minute.
#
# Hosts that differ only in the label `instance` count as one fleet. If you have several stores, give
# their hosts another label that tells them apart, such as env="staging". A file that has not been
# rewritten for ten minutes is stale, and counts for nothing else.
groups:
  - name: dblock
    rules:
      - alert: DblockStoreDown
        expr: dblock_up == 0 unless time() - dblock_collected_timestamp_seconds > 600
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot use dblock's store, so no job can run there"
      - alert: DblockMetricsStale
        expr: time() - dblock_collected_timestamp_seconds > 600
        labels:
          severity: warning
        annotations:
          summary: "dblock metrics has not run on {{ $labels.instance }} for ten minutes"
      - alert: DblockMetricsAbsent
        expr: absent(dblock_up)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "No host exports dblock's metrics"
      - alert: DblockJobInTrouble
        expr: |
          max without (instance) (
            dblock_key_trouble{diagnosis!~"MISSED|MISMATCH"}
              unless ignoring (key, diagnosis) time() - dblock_collected_timestamp_seconds > 600
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.key }} is {{ $labels.diagnosis }}; see dblock status"
      - alert: DblockJobMismatch
        expr: |
          max without (instance, diagnosis) (
            dblock_key_trouble{diagnosis="MISMATCH"}
              unless ignoring (key, diagnosis) time() - dblock_collected_timestamp_seconds > 600
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The starts of {{ $labels.key }} do not fit its line; see dblock status"
      # The series appears with a key's first miss, which increase() would not count. So it is
      # compared with its value of an hour ago, or the last one before an outage.
      - alert: DblockJobMissed
        expr: |
          max without (instance) (
            dblock_missed_due_times_total
              unless ignoring (key) time() - dblock_collected_timestamp_seconds > 600
          )
          unless
          max without (instance) (
            dblock_missed_due_times_total
              unless ignoring (key) time() - dblock_collected_timestamp_seconds > 600
          )
          == last_over_time(
            max without (instance) (
              dblock_missed_due_times_total
                unless ignoring (key) time() - dblock_collected_timestamp_seconds > 600
            )[1d:15m] offset 1h
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} runs again, but has missed a due time; see dblock status"
