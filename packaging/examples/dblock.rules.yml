# Alerting rules for the file that `dblock metrics --output` writes each minute.
groups:
  - name: dblock
    rules:
      - alert: DblockStoreDown
        expr: dblock_up == 0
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
        expr: max by (key, diagnosis) (dblock_key_trouble{diagnosis!~"MISSED|MISMATCH"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.key }} is {{ $labels.diagnosis }}; see dblock status"
      - alert: DblockJobMismatch
        expr: max by (key) (dblock_key_trouble{diagnosis="MISMATCH"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The starts of {{ $labels.key }} do not fit its line; see dblock status"
      # The series appears with a key's first miss, which increase() would not count.
      - alert: DblockJobMissed
        expr: |
          max by (key) (dblock_missed_due_times_total)
            unless max by (key) (dblock_missed_due_times_total)
              == max by (key) (max_over_time(dblock_missed_due_times_total[1d] offset 1h))
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} runs again, but has missed a due time; see dblock status"
