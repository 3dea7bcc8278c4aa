# SPDX-License-Identifier: Apache-2.0
# Alerting rules for Prometheus: list this file under rule_files. They work for any number of nodes.
# Adjust the three limits marked "Adjust" to your locks and jobs.
groups:
  # increase() sees only what happens between two scrapes in its window. So the rules on counters also fire for a count that
  # is new, or differs from the last one before the window. After a restart, even the same count is new.
  - name: redlock-library
    rules:
      - record: redlock:calls
        expr: sum by (job, instance) (redlock_calls_total)

      - record: redlock:restarted
        expr: redlock:calls < last_over_time(redlock:calls[1d] offset 5m)

      # After a loss, a program must stay up for a scrape. Otherwise its series are those of an orderly exit.
      - alert: RedlockLockLost
        expr: |
          increase(redlock_losses_total{reason!="renew_limit"}[5m]) > 0
          or max_over_time(redlock_losses_total{reason!="renew_limit"}[5m]) > 0
            unless max_over_time(redlock_losses_total{reason!="renew_limit"}[5m])
              == last_over_time(redlock_losses_total{reason!="renew_limit"}[1d] offset 5m)
          or redlock_losses_total{reason!="renew_limit"} > 0 and on (job, instance) redlock:restarted
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lost a lock while using it ({{ $labels.reason }})"
          description: Two holders may have worked at the same time. Check Redis and the ttl.

      - alert: RedlockRenewLimitReached
        expr: |
          increase(redlock_losses_total{reason="renew_limit"}[5m]) > 0
          or max_over_time(redlock_losses_total{reason="renew_limit"}[5m]) > 0
            unless max_over_time(redlock_losses_total{reason="renew_limit"}[5m])
              == last_over_time(redlock_losses_total{reason="renew_limit"}[1d] offset 5m)
          or redlock_losses_total{reason="renew_limit"} > 0 and on (job, instance) redlock:restarted
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost a lock at its renew_limit"
          description: The work outlasted the lock. Unless it hangs, raise renew_limit, or a leader's stop_time.

      - alert: RedlockOtherList
        expr: |
          increase(redlock_other_lists_total{two_holders="possible"}[5m]) > 0
          or max_over_time(redlock_other_lists_total{two_holders="possible"}[5m]) > 0
            unless max_over_time(redlock_other_lists_total{two_holders="possible"}[5m])
              == last_over_time(redlock_other_lists_total{two_holders="possible"}[1d] offset 5m)
          or redlock_other_lists_total{two_holders="possible"} > 0 and on (job, instance) redlock:restarted
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} shares a Redis with a client that has another list of nodes"
          description: Both may hold the same lock. `redlock check` on that machine names the client.

      - alert: RedlockRenewalLate
        expr: |
          increase(redlock_renewals_late_total[5m]) > 0
          or max_over_time(redlock_renewals_late_total[5m]) > 0
            unless max_over_time(redlock_renewals_late_total[5m])
              == last_over_time(redlock_renewals_late_total[1d] offset 5m)
          or redlock_renewals_late_total > 0 and on (job, instance) redlock:restarted
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} nearly lost a lock"
          description: Renewals failed until less than a third of the validity was left.

      # One failure fires this. After a second one it lasts until a call works, or for an hour, so that rare calls do not
      # make it flap. Cancelled calls count only if they go on for 15 minutes, no call works, and nobody else has the lock.
      - alert: RedlockCallsFailing
        expr: |
          increase(redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"}[5m]) > 0
          or max_over_time(redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"}[5m]) > 0
            unless max_over_time(redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"}[5m])
              == last_over_time(redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"}[1d] offset 5m)
          or redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"} > 0 and on (job, instance) redlock:restarted
          or increase(redlock_calls_total{outcome=~"unreachable|too_slow|lost|unknown|invalid_argument|fenced"}[1h]) >= 2
            and on (job, instance, resource, outcome) ALERTS{alertname="RedlockCallsFailing"}
            unless ignoring (outcome) increase(redlock_calls_total{outcome=~"granted|passed_on|adopted|joined|contended"}[10m]) > 0
          or increase(redlock_calls_total{outcome="cancelled"}[10m]) > 0
            and increase(redlock_calls_total{outcome="cancelled"}[20m] offset 15m) > 0
            unless ignoring (outcome) increase(redlock_calls_total{outcome=~"granted|passed_on|adopted|joined|contended"}[15m]) > 0
            unless on (job, instance) increase(redlock_node_votes_total{vote="denied"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to get a lock ({{ $labels.outcome }})"
          description: The cause is not contention. Read the program's log, and run `redlock check` on that machine.

      - alert: RedlockNoQuorum
        expr: avg without (node) (redlock_node_up) <= 0.5
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot get any lock"
          description: Redis is down, hangs, refuses requests or is in quarantine. Run `redlock check` on that machine.

      # One or two nodes never have a spare, so this fires only if a node is down.
      - alert: RedlockQuorumAtRisk
        expr: |
          sum without (node) (redlock_node_up) == floor(count without (node) (redlock_node_up) / 2) + 1
          and min without (node) (redlock_node_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses its quorum if one more node fails"
          description: Do not restart another node until the missing ones vote again.

      - alert: RedlockNodeDown
        expr: count by (node) (redlock_node_up == 0 unless redlock_node_quarantined == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is down for {{ $value }} client(s)"
          description: The node is unreachable, hangs or refuses requests. `redlock check` shows the cause.

      - alert: RedlockNodeQuarantined
        expr: max by (node) (redlock_node_quarantined) == 1
        for: 30m  # Adjust: longer than restart_quarantine.
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} stays in quarantine"
          description: The node keeps restarting, or the client is not permitted to run INFO.

      - alert: RedlockClockJumped
        expr: |
          max by (node) (
            increase(redlock_node_clock_jumps_total[1h]) > 0
            or max_over_time(redlock_node_clock_jumps_total[1h]) > 0
              unless max_over_time(redlock_node_clock_jumps_total[1h])
                == last_over_time(redlock_node_clock_jumps_total[1d] offset 1h)
            or redlock_node_clock_jumps_total > 0 and on (job, instance) redlock:restarted
          )
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} jumped"
          description: A jump forward makes locks expire early. Configure NTP to slew the clock.

      - alert: RedlockClockOffset
        expr: abs(redlock_node_clock_offset_seconds) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.node }} and {{ $labels.instance }} differ by {{ $value | humanizeDuration }}"
          description: Check NTP on both machines.

      - alert: RedlockLockHeldTooLong
        expr: redlock_oldest_lock_age_seconds > 3600  # Adjust, and exclude programs that elect a leader.
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has held a lock for {{ $value | humanizeDuration }}"
          description: The holder may hang while its lock is still being renewed.

      - alert: RedlockEventsMissed
        expr: |
          increase(redlock_events_missed_total[5m]) > 0
          or max_over_time(redlock_events_missed_total[5m]) > 0
            unless max_over_time(redlock_events_missed_total[5m])
              == last_over_time(redlock_events_missed_total[1d] offset 5m)
          or redlock_events_missed_total > 0 and on (job, instance) redlock:restarted
        labels: {severity: warning}
        annotations:
          summary: "The observer of {{ $labels.instance }} dropped events"
          description: Its counters are too low, so other alerts may not fire. Check whether resource_label is slow.

  # `by (file, resource)` combines the machines that take turns at a job. Add your own label to each such list
  # if this Prometheus watches the same job in several environments.
  - name: redlock-run
    rules:
      - alert: RedlockJobFailed
        expr: |
          max by (file, resource) (redlock_run_last_failure_timestamp_seconds)
          > max by (file, resource) (redlock_run_last_success_timestamp_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last run of {{ $labels.resource }} ({{ $labels.file }}) failed"
          description: The alert ends when the job succeeds on any machine.

      # These two also fire for a count that changed during a gap in the scrapes. A job's first run creates its series at 1.
      # That counts if the failure is recent, or if the machine is not new to Prometheus.
      - alert: RedlockJobLockLost
        expr: |
          increase(redlock_runs_total{outcome="lock_lost"}[1h]) > 0
          or (max_over_time(redlock_runs_total{outcome="lock_lost"}[1h]) > 0)
            != last_over_time(redlock_runs_total{outcome="lock_lost"}[7d] offset 1h)
          or redlock_runs_total{outcome="lock_lost"} > 0
            unless last_over_time(redlock_runs_total{outcome="lock_lost"}[7d] offset 1h)
            and ignoring (outcome) (time() - redlock_run_last_failure_timestamp_seconds < 3600
              or redlock_run_last_failure_timestamp_seconds and on (job, instance) up offset 1h)
        labels: {severity: critical}
        annotations:
          summary: "A job on {{ $labels.instance }} lost the lock {{ $labels.resource }}"
          description: The job was interrupted, and another machine may have run it at the same time.

      - alert: RedlockJobCannotStart
        expr: |
          increase(redlock_runs_total{outcome="error"}[1h]) > 0
          or (max_over_time(redlock_runs_total{outcome="error"}[1h]) > 0)
            != last_over_time(redlock_runs_total{outcome="error"}[7d] offset 1h)
          or redlock_runs_total{outcome="error"} > 0
            unless last_over_time(redlock_runs_total{outcome="error"}[7d] offset 1h)
            and ignoring (outcome) (time() - redlock_run_last_failure_timestamp_seconds < 3600
              or redlock_run_last_failure_timestamp_seconds and on (job, instance) up offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not start the job of {{ $labels.resource }}"
          description: Its settings are wrong, Redis could not grant the lock, or a signal ended the wait. Run `redlock check` on that machine.

      # Adjust both occurrences of 26 hours, which suit a daily job. A new job gets that long to succeed.
      - alert: RedlockJobOverdue
        expr: |
          time() - max by (file, resource) (redlock_run_last_success_timestamp_seconds) > 26 * 3600
          and on (file, resource)
          (redlock_run_last_success_timestamp_seconds > 0 or redlock_run_last_success_timestamp_seconds offset 26h)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The job of {{ $labels.resource }} ({{ $labels.file }}) is overdue"
          description: It fails, hangs, was killed, never gets its lock, or is no longer started.
