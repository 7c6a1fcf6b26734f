# For `promtool test rules`. A case without exp_alerts expects no alert.
rule_files: [../../packaging/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a service without tasks is down, also across a change of the leader; a finished job and a scale of 0 are not
    interval: 1m
    input_series:
      - series: 'skep_service_tasks_running{instance="m1",service="web",mode="replicated"}'
        values: 0 0 stale
      - series: 'skep_service_tasks_desired{instance="m1",service="web",mode="replicated"}'
        values: 3 3 stale
      - series: 'skep_service_tasks_running{instance="m2",service="web",mode="replicated"}'
        values: _ _ 0x10
      - series: 'skep_service_tasks_desired{instance="m2",service="web",mode="replicated"}'
        values: _ _ 3x10
      - series: 'skep_service_tasks_running{instance="m1",service="job",mode="replicated-job"}'
        values: 0x10
      - series: 'skep_service_tasks_desired{instance="m1",service="job",mode="replicated-job"}'
        values: 1x10
      - series: 'skep_service_tasks_running{instance="m1",service="off",mode="replicated"}'
        values: 0x10
      - series: 'skep_service_tasks_desired{instance="m1",service="off",mode="replicated"}'
        values: 0x10
    alert_rule_test:
      - eval_time: 1m
        alertname: SkepServiceDown
      - eval_time: 2m
        alertname: SkepServiceDown
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, severity: critical }
            exp_annotations: { summary: "No task of web runs. Run: skep service explain web" }
      - eval_time: 9m
        alertname: SkepServiceDegraded

  - name: a failed run of a job alerts, and a pause does not
    interval: 1m
    input_series:
      - series: 'skep_service_note{instance="m1",service="backup",feature="cron",kind="warning",reason="failed"}'
        values: 1x5
      - series: 'skep_service_note{instance="m1",service="report",feature="cron",kind="waiting",reason="paused"}'
        values: 1x5
    alert_rule_test:
      - eval_time: 1m
        alertname: SkepJobFailed
        exp_alerts:
          - exp_labels: { service: backup, reason: failed, severity: warning }
            exp_annotations: { summary: "A run of backup did not complete. Run: skep job history backup" }

  - name: missing tasks count only after the update
    interval: 1m
    input_series:
      - series: 'skep_service_tasks_running{instance="m1",service="web",mode="replicated"}'
        values: 2x50
      - series: 'skep_service_tasks_desired{instance="m1",service="web",mode="replicated"}'
        values: 3x50
      - series: 'skep_service_update_state{instance="m1",service="web",mode="replicated",state="updating"}'
        values: 1x35 stale
      - series: 'skep_service_update_state{instance="m1",service="web",mode="replicated",state="paused"}'
        values: _x36 1x14
    alert_rule_test:
      - eval_time: 29m
        alertname: SkepServiceDegraded
      - eval_time: 29m
        alertname: SkepUpdateSlow
      - eval_time: 31m
        alertname: SkepUpdateSlow
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, state: updating, severity: warning }
            exp_annotations: { summary: "The update of web has not ended. Run: skep service explain web" }
      - eval_time: 38m
        alertname: SkepUpdatePaused
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, state: paused, severity: warning }
            exp_annotations: { summary: "The update of web is paused. Run: skep service explain web" }
      - eval_time: 42m
        alertname: SkepServiceDegraded
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, severity: warning }
            exp_annotations: { summary: "web runs too few tasks. Run: skep service explain web" }
      - eval_time: 42m
        alertname: SkepUpdateSlow

  - name: canaries that wait are neither a slow nor a paused update
    interval: 1m
    input_series:
      - series: 'skep_service_update_state{instance="m1", service="web", mode="replicated", state="updating"}'
        values: 1x35 stale
      - series: 'skep_service_update_state{instance="m1", service="web", mode="replicated", state="paused"}'
        values: _x36 1x14
      - series: 'skep_service_canaries{instance="m1", service="web", mode="replicated", state="running"}'
        values: 1x50
    alert_rule_test:
      - eval_time: 33m
        alertname: SkepUpdateSlow
      - eval_time: 45m
        alertname: SkepUpdatePaused

  - name: tasks that end again and again, but not those of an update or a scale
    interval: 1m
    input_series:
      - series: 'skep_service_tasks_running{instance="m1",service="web",mode="replicated"}'
        values: 3 2 3 2 3 2 3 2 3 3
      - series: 'skep_service_tasks_desired{instance="m1",service="web",mode="replicated"}'
        values: 3x9
      - series: 'skep_service_tasks_running{instance="m1",service="new",mode="replicated"}'
        values: 3 2 3 2 3 2 3 2 3 3
      - series: 'skep_service_tasks_desired{instance="m1",service="new",mode="replicated"}'
        values: 3x9
      - series: 'skep_service_update_state{instance="m1",service="new",mode="replicated",state="updating"}'
        values: 1x7 stale
      - series: 'skep_service_tasks_running{instance="m1",service="scaled",mode="replicated"}'
        values: 3 2 3 2 3 2 3 2 3 3
      - series: 'skep_service_tasks_desired{instance="m1",service="scaled",mode="replicated"}'
        values: 3 2 3 2 3 2 3 2 3 3
    alert_rule_test:
      - eval_time: 6m
        alertname: SkepServiceRestarting
      - eval_time: 9m
        alertname: SkepServiceRestarting
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, severity: warning }
            exp_annotations: { summary: "Tasks of web end again and again. Run: skep service explain web" }

  - name: a rollback is told for an hour
    interval: 1m
    input_series:
      - series: 'skep_service_update_state{instance="m1",service="web",mode="replicated",state="rollback_completed"}'
        values: 1x70
    alert_rule_test:
      - eval_time: 59m
        alertname: SkepUpdateRolledBack
        exp_alerts:
          - exp_labels: { service: web, mode: replicated, state: rollback_completed, severity: info }
            exp_annotations: { summary: "web was rolled back. Run: skep service explain web" }
      - eval_time: 61m
        alertname: SkepUpdateRolledBack

  - name: no leader, and then no manager at all
    interval: 1m
    input_series:
      - series: 'skep_manager_leads{instance="m1"}'
        values: 1 1 0 0 0 stale
      - series: 'skep_manager_leads{instance="m2"}'
        values: 0 0 0 0 0 stale
    alert_rule_test:
      - eval_time: 1m
        alertname: SkepNoLeader
      - eval_time: 3m
        alertname: SkepNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No scraped manager leads. Run: skep system status" }
      - eval_time: 8m
        alertname: SkepNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No scraped manager leads. Run: skep system status" }

  - name: only the leader's count of nodes is current
    interval: 1m
    input_series:
      - series: 'skep_manager_leads{instance="m1"}'
        values: 1x9
      - series: 'skep_manager_leads{instance="m2"}'
        values: 0x9
      - series: 'skep_dispatcher_nodes_down{instance="m1"}'
        values: 1x9
      - series: 'skep_dispatcher_nodes_down{instance="m2"}'
        values: 4x9
      - series: 'skep_managers{instance="m1",state="unreachable"}'
        values: 1x9
      - series: 'skep_managers{instance="m1",state="reachable"}'
        values: 2x9
      - series: 'skep_volume_problems{instance="m1",kind="left_behind"}'
        values: 1x9
      - series: 'skep_volume_problems{instance="m1",kind="failed_move"}'
        values: 0x9
    alert_rule_test:
      - eval_time: 2m
        alertname: SkepVolumeProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: left_behind }
            exp_annotations: { summary: "Volumes with the problem left_behind: 1. Run: skep system status" }
      - eval_time: 4m
        alertname: SkepNodeDown
      - eval_time: 5m
        alertname: SkepNodeDown
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "Nodes that are down: 1. Run: skep node ls" }
      - eval_time: 5m
        alertname: SkepManagerUnreachable
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "Unreachable managers: 1. Run: skep node ls" }

  - name: a conflict with Docker's swarm raises an alert at once
    interval: 30s
    input_series:
      - series: 'skep_node_move_conflicts{instance="m1",node="w1",node_id="a"}'
        values: 1 1
    alert_rule_test:
      - eval_time: 30s
        alertname: SkepMoveConflict
        exp_alerts:
          - exp_labels: { severity: critical, node: w1, node_id: a }
            exp_annotations: { summary: "Docker's swarm starts a moved service on w1. Run: skep system status" }

  - name: a network warning lasts through a change of the leader, and a short one raises no alert
    interval: 30s
    input_series:
      - series: 'skep_node_network_warnings{instance="m1",node="w1",node_id="a"}'
        values: 2 2 stale
      - series: 'skep_node_network_warnings{instance="m2",node="w1",node_id="a"}'
        values: _ _ 2 2 stale
      - series: 'skep_node_network_warnings{instance="m1",node="w2",node_id="b"}'
        values: 1 1 stale
    alert_rule_test:
      - eval_time: 1m
        alertname: SkepNetworkWarning
        exp_alerts:
          - exp_labels: { severity: warning, node: w1, node_id: a }
            exp_annotations: { summary: "The network of w1 has a fault. Run: skep node inspect --pretty w1" }
      - eval_time: 2m
        alertname: SkepNetworkWarning
