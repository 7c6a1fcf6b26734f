# Alert rules for Prometheus. Scrape the --metrics-addr of every manager, and add this file to rule_files.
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
