# Alert rules for Prometheus. Scrape the --metrics-addr of every node, and add this file to rule_files.
# Only the leader reports services. The rules drop the label "instance", so a new leader does not restart an alert.
groups:
  - name: skep-services
    rules:
      - alert: SkepServiceDown
        expr: |
          max without (instance) (skep_service_tasks_running{mode!~".*-job"}) == 0
          and max without (instance) (skep_service_tasks_desired) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No task of {{ $labels.service }} runs. Run: skep service explain {{ $labels.service }}"

      - alert: SkepServiceDegraded
        expr: |
          (
            max without (instance) (skep_service_tasks_running{mode!~".*-job"}) > 0
          ) < max without (instance) (skep_service_tasks_desired)
          unless max without (instance, state) (skep_service_update_state{state=~"updating|rollback_started"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} runs too few tasks. Run: skep service explain {{ $labels.service }}"

      # Tasks that crash and come back are never missing long enough for the rules above.
      - alert: SkepServiceRestarting
        expr: |
          max without (instance) (resets(skep_service_tasks_running{mode!~".*-job"}[30m])) >= 4
          unless max without (instance) (changes(skep_service_tasks_desired[30m])) > 0
          unless max without (instance, state) (
            max_over_time(skep_service_update_state{state=~"updating|rollback_started"}[30m])
          )
        labels: { severity: warning }
        annotations:
          summary: "Tasks of {{ $labels.service }} end again and again. Run: skep service explain {{ $labels.service }}"

      - alert: SkepOomKills
        expr: max without (instance, kind) (skep_problems{kind="oom-kills"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Services with OOM kills in running containers: {{ $value }}. Run: skep system status"

      - alert: SkepUpdatePaused
        expr: |
          max without (instance) (skep_service_update_state{state=~"paused|rollback_paused"})
          unless ignoring (state) max without (instance, state) (skep_service_canaries)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The update of {{ $labels.service }} is paused. Run: skep service explain {{ $labels.service }}"

      - alert: SkepUpdateSlow
        expr: |
          max without (instance) (skep_service_update_state{state=~"updating|rollback_started"})
          unless ignoring (state) max without (instance, state) (skep_service_canaries)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The update of {{ $labels.service }} has not ended. Run: skep service explain {{ $labels.service }}"

      # The state stays until the next update, so the alert ends by itself after an hour.
      - alert: SkepUpdateRolledBack
        expr: |
          max without (instance) (skep_service_update_state{state="rollback_completed"})
          unless max without (instance) (skep_service_update_state{state="rollback_completed"} offset 1h)
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.service }} was rolled back. Run: skep service explain {{ $labels.service }}"

      - alert: SkepJobFailed
        expr: max without (instance, feature, kind) (skep_service_note{feature="cron",kind="warning"})
        labels: { severity: warning }
        annotations:
          summary: "A run of {{ $labels.service }} did not complete. Run: skep job history {{ $labels.service }}"

  - name: skep-cluster
    rules:
      # Without a leader the services have no metrics, and their alerts are silent.
      - alert: SkepNoLeader
        expr: max without (instance) (skep_manager_leads) == 0 or absent(skep_manager_leads)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No scraped manager leads. Run: skep system status"

      - alert: SkepManagerUnreachable
        expr: max without (instance, state) (skep_managers{state="unreachable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Unreachable managers: {{ $value }}. Run: skep node ls"

      - alert: SkepNodeDown
        expr: max without (instance) (skep_dispatcher_nodes_down and skep_manager_leads == 1) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Nodes that are down: {{ $value }}. Run: skep node ls"

      - alert: SkepNetworkWarning
        expr: max without (instance) (skep_node_network_warnings) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The network of {{ $labels.node }} has a fault. Run: skep node inspect --pretty {{ $labels.node }}"

      - alert: SkepMoveConflict
        expr: max without (instance) (skep_node_move_conflicts) > 0
        labels: { severity: critical }
        annotations:
          summary: "Docker's swarm starts a moved service on {{ $labels.node }}. Run: skep system status"

      - alert: SkepVolumeProblem
        expr: max without (instance) (skep_volume_problems) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Volumes with the problem {{ $labels.kind }}: {{ $value }}. Run: skep system status"

  # Each node reports its own host. These rules do not depend on --early-warnings, and no label silences them.
  - name: skep-hosts
    rules:
      - alert: SkepHostMemoryFull
        expr: max without (instance) (skep_node_memory_used_ratio) >= 0.9
        for: 10m
        keep_firing_for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The memory of {{ $labels.node }} is nearly full. Run: skep node stats {{ $labels.node }}"

      - alert: SkepHostCpuFull
        expr: max without (instance) (avg_over_time(skep_node_cpu_used_ratio[5m])) >= 0.9
        for: 2h
        keep_firing_for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The CPU of {{ $labels.node }} is nearly full. Run: skep node stats {{ $labels.node }}"

      - alert: SkepDiskNearlyFull
        expr: |
          max without (instance, folder) (1 - skep_node_disk_free_bytes / skep_node_disk_size_bytes) > 0.9
          or max without (instance, folder) (skep_node_disk_inodes_used_ratio) > 0.9
        for: 5m
        keep_firing_for: 30m
        labels: { severity: warning }
        annotations:
          summary: "A disk of {{ $labels.node }} is nearly full. Run: skep volume ls --node {{ $labels.node }}"

      # The most free space of six hours ignores a temporary copy. It must have shrunk twice, which ignores one import,
      # and since yesterday, which ignores a log that is rotated daily.
      - alert: SkepDiskFilling
        expr: |
          count without (instance, folder) (
            (max_over_time(skep_node_disk_free_bytes[6h] offset 6h) - max_over_time(skep_node_disk_free_bytes[6h])) * 12
              > skep_node_disk_free_bytes
            and (max_over_time(skep_node_disk_free_bytes[6h] offset 12h) - max_over_time(skep_node_disk_free_bytes[6h] offset 6h)) * 12
              > skep_node_disk_free_bytes
            and (max_over_time(skep_node_disk_free_bytes[6h] offset 1d) - max_over_time(skep_node_disk_free_bytes[6h])) * 3
              > skep_node_disk_free_bytes
          )
        keep_firing_for: 1d
        labels: { severity: warning }
        annotations:
          summary: "A disk of {{ $labels.node }} will be full within three days. Run: skep volume ls --node {{ $labels.node }}"

      - alert: SkepHostNeedsReboot
        expr: time() - max without (instance, node_id) (skep_node_reboot_required_timestamp_seconds) > 7 * 86400
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has needed a reboot for a week. Run: skep system status"

  - name: skep-sites
    rules:
      # At least 20 errors, 5% of the requests, and three times the share of the day before.
      - alert: SkepSiteErrors
        expr: |
          sum without (instance, side) (increase(skep_site_errors[5m])) >= 20
          and (
            sum without (instance, side) (rate(skep_site_errors[2m])) / sum without (instance, side) (rate(skep_site_requests[2m]))
              >= 0.05
            unless sum without (instance, side) (rate(skep_site_errors[2m])) / sum without (instance, side) (rate(skep_site_requests[2m]))
              < 3 * sum without (instance, side) (increase(skep_site_errors[1d] offset 1d))
                / sum without (instance, side) (increase(skep_site_requests[1d] offset 1d))
          )
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Many requests to {{ $labels.service }} fail. Run: skep site logs --since 1h --status 5xx"

      # The leader knows each certificate's lifetime and the state of its renewal, so this suits short lifetimes too.
      - alert: SkepCertificateProblem
        expr: max without (instance) (skep_problems{kind=~"certificate-.*|node-certificate-expiring"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Certificates with the problem {{ $labels.kind }}: {{ $value }}. Run: skep system status"

      - alert: SkepCertificateExpires
        expr: (max without (instance) (skep_certificate_expiry_timestamp_seconds) > 0) - time() < 86400
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.site }} has less than a day left. Run: skep site ls"
