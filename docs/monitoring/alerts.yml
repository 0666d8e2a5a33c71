# Prometheus alerting rules: `rule_files: [alerts.yml]`. The job is called fsched, as in docs/operate/monitoring.md.
groups:
  - name: fsched
    rules:
      - alert: FschedNodeDown
        expr: up{job="fsched"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Restart the node. Run `fsched node list` on another node to see how many voters are still up."
      - alert: FschedNoMaster
        expr: max(fsched_is_master) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no master: no new runs start"
          description: "Start the voters that are down. `fsched inspect HOST:8300` shows the local state of a node without a master."
      - alert: FschedCutOff
        expr: fsched_master_known == 0 and on() max(fsched_is_master) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the master"
          description: "Check the network between the node and the master, and run `fsched doctor` on the node."
      - alert: FschedTrouble
        expr: fsched_troubles > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has health warnings"
          description: "`fsched status` and /healthz on the node show each warning and its remedy."
      - alert: FschedDiskLow
        expr: fsched_disk_free_bytes < 1.5 * fsched_disk_reserve_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free"
          description: "Free some disk space. Below its reserve, the node rejects runs and uploads."
      - alert: FschedVolumeFull
        expr: fsched_volume_used_ratio >= 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The volume {{ $labels.volume }} is {{ $value | humanizePercentage }} full"
          description: "Deploy with a larger size in `--volume`."
      - alert: FschedVolumeTrouble
        expr: fsched_volume_healthy == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The volume {{ $labels.volume }} is not ready"
          description: "`fsched volume list` shows the cause and the remedy."
      - alert: FschedRunsWait
        expr: max(fsched_longest_wait_seconds) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A run has waited for {{ $value | humanizeDuration }}"
          description: "`fsched runs RUN` shows the reason, such as no free capacity, unmatched labels or a tenant quota."
      - alert: FschedRunsFail
        expr: >-
          sum(rate(fsched_runs_ended_total{purpose="run",state=~"failed|timed_out"}[15m]))
          / sum(rate(fsched_runs_ended_total{purpose="run"}[15m])) > 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of runs are failing"
          description: "`fsched runs --state failed` lists them."
      - alert: FschedApplicationFailing
        expr: fsched_problem{kind=~"function|schedule|domain|routes|trigger|destination|alias"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} of {{ $labels.tenant }} keeps failing"
          description: "`fsched status` says why."
      - alert: FschedCertificateFailing
        expr: fsched_problem{kind="certificate"} == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.name }} cannot be obtained or renewed"
          description: "`fsched domains list` says why."
      - alert: FschedProblem
        expr: fsched_problem{kind!~"function|schedule|domain|routes|trigger|destination|alias|certificate"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} has a problem"
          description: "`fsched status` says why."
      - alert: FschedWorkersMissing
        expr: fsched_workers_running < fsched_workers_wanted
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Workers of type {{ $labels.type }} of {{ $labels.function }} are missing"
          description: "`fsched status` says why."
      - alert: FschedBackupFailing
        expr: fsched_backup_failing == 1
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "A scheduled backup has failed or is overdue"
          description: "`fsched backups` says why."
      - alert: FschedRunsLost
        expr: sum(increase(fsched_runs_ended_total{state="lost"}[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Runs were lost"
          description: "Repeated attempts to execute the runs were lost. `fsched runs --state lost` lists them; submit them again."
      - alert: FschedAttemptsInVain
        expr: >-
          sum(rate(fsched_run_attempts_total[15m])) / sum(rate(fsched_runs_ended_total{state!="cancelled"}[15m])) > 1.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Runs average {{ $value | humanize }} attempts"
          description: "Nodes are stopping or rejecting runs, or failed programs are being retried. `fsched events --type run-requeued` shows why."
