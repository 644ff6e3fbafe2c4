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
      # A key that `dblock metrics` names is mistyped, or its job has got another key. The last value
      # bridges a short outage of the store, after which `for` would begin again.
      - alert: DblockKeyUnknown
        expr: |
          max without (instance) (
            last_over_time(dblock_key_known[1h])
              unless ignoring (key) time() - dblock_collected_timestamp_seconds > 600
          ) == 0
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "The store has no record of {{ $labels.key }}; check the key in the entry for dblock metrics"
      # 0 is none, 1 maintenance, 2 a warning and 3 critical.
      - record: key:dblock_key_severity:max
        expr: |
          max without (instance) (
            dblock_key_severity
              unless ignoring (key) time() - dblock_collected_timestamp_seconds > 600
          )
      # A job that keeps failing is not critical during each new try, so `for` would begin again
      # and again. This fires after five critical minutes within an hour, and until there has been
      # none for 15 minutes.
      - alert: DblockJobInTrouble
        expr: |
          count_over_time((key:dblock_key_severity:max == 3)[1h:1m]) > 5
          and max_over_time(key:dblock_key_severity:max[15m]) == 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.key }} is not succeeding; see dblock status"
      - alert: DblockJobWarning
        expr: |
          key:dblock_key_severity:max == 2
          unless ignoring (alertname, alertstate, severity) ALERTS{alertname="DblockJobInTrouble"}
          unless max without (instance, diagnosis) (
            dblock_key_trouble{diagnosis="MISMATCH"}
              unless ignoring (key, diagnosis) time() - dblock_collected_timestamp_seconds > 600
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} is slow, or its runs were stopped; see dblock status"
      - alert: DblockJobMismatch
        expr: |
          key:dblock_key_severity:max == 2
          and max without (instance, diagnosis) (
            dblock_key_trouble{diagnosis="MISMATCH"}
              unless ignoring (key, diagnosis) time() - dblock_collected_timestamp_seconds > 600
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The start times of {{ $labels.key }} do not match its schedule; see dblock status"
      # The series appears with a key's first miss, which increase() would not count. So it is
      # compared with its value of an hour ago, or the last one before an outage. Misses that follow
      # nothing worse than maintenance are left out.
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
          unless max_over_time(key:dblock_key_severity:max[2h]) == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} is working again, but missed a due time; see dblock status"
