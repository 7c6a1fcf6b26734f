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

  - name: a host that stays full alerts, and a burst does not
    interval: 1m
    input_series:
      - series: 'skep_node_memory_used_ratio{instance="h1",node="h1"}'
        values: 0.95x20
      - series: 'skep_node_memory_used_ratio{instance="h2",node="h2"}'
        values: 0.5x5 0.95x8 0.5x5
      - series: 'skep_node_cpu_used_ratio{instance="h1",node="h1"}'
        values: 1x130
      - series: 'skep_node_cpu_used_ratio{instance="h2",node="h2"}'
        values: 0.1x20 1x110
      - series: 'skep_node_disk_free_bytes{instance="h1",node="h1",folder="engine"}'
        values: 5x20
      - series: 'skep_node_disk_size_bytes{instance="h1",node="h1",folder="engine"}'
        values: 100x20
      - series: 'skep_node_disk_free_bytes{instance="h2",node="h2",folder="engine"}'
        values: 11x20
      - series: 'skep_node_disk_size_bytes{instance="h2",node="h2",folder="engine"}'
        values: 100x20
      - series: 'skep_problems{instance="h1",kind="oom-kills"}'
        values: 0 2x5
      - series: 'skep_node_reboot_required_timestamp_seconds{instance="h1",node="h1",node_id="a"}'
        values: -604800x20
      - series: 'skep_node_reboot_required_timestamp_seconds{instance="h1",node="h2",node_id="b"}'
        values: -500000x20
    alert_rule_test:
      - eval_time: 15m
        alertname: SkepHostMemoryFull
        exp_alerts:
          - exp_labels: { node: h1, severity: warning }
            exp_annotations: { summary: "The memory of h1 is nearly full. Run: skep node stats h1" }
      - eval_time: 125m
        alertname: SkepHostCpuFull
        exp_alerts:
          - exp_labels: { node: h1, severity: warning }
            exp_annotations: { summary: "The CPU of h1 is nearly full. Run: skep node stats h1" }
      - eval_time: 10m
        alertname: SkepDiskNearlyFull
        exp_alerts:
          - exp_labels: { node: h1, severity: warning }
            exp_annotations: { summary: "A disk of h1 is nearly full. Run: skep volume ls --node h1" }
      - eval_time: 3m
        alertname: SkepOomKills
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "Services with OOM kills in running containers: 2. Run: skep system status" }
      - eval_time: 3m
        alertname: SkepHostNeedsReboot
        exp_alerts:
          - exp_labels: { node: h1, severity: warning }
            exp_annotations: { summary: "h1 has needed a reboot for a week. Run: skep system status" }

  - name: a third of failed requests alerts; a deploy's blip and a quiet site do not
    interval: 1m
    input_series:
      - series: 'skep_site_requests{instance="m1",service="shop",side="stable"}'
        values: 0+120x20
      - series: 'skep_site_errors{instance="m1",service="shop",side="stable"}'
        values: 0+40x20
      - series: 'skep_site_requests{instance="m1",service="blip",side="stable"}'
        values: 0+120x20
      - series: 'skep_site_errors{instance="m1",service="blip",side="stable"}'
        values: 0x3 60 120x15
      - series: 'skep_site_requests{instance="m1",service="quiet",side="stable"}'
        values: 0+1x20
      - series: 'skep_site_errors{instance="m1",service="quiet",side="stable"}'
        values: 0+1x20
    alert_rule_test:
      - eval_time: 12m
        alertname: SkepSiteErrors
        exp_alerts:
          - exp_labels: { service: shop, severity: warning }
            exp_annotations: { summary: "Many requests to shop fail. Run: skep site logs --since 1h --status 5xx" }

  - name: a failed renewal and a certificate's last day alert, and a site without a certificate has no last day
    interval: 1m
    input_series:
      - series: 'skep_problems{instance="m1",kind="certificate-failed"}'
        values: 1x20
      - series: 'skep_problems{instance="m1",kind="certificate-expiring"}'
        values: 0x20
      - series: 'skep_certificate_expiry_timestamp_seconds{instance="m1",site="shop.test"}'
        values: 80000x20
      - series: 'skep_certificate_expiry_timestamp_seconds{instance="m1",site="new.test"}'
        values: 0x20
      - series: 'skep_certificate_expiry_timestamp_seconds{instance="m1",site="fine.test"}'
        values: 200000x20
    alert_rule_test:
      - eval_time: 16m
        alertname: SkepCertificateProblem
        exp_alerts:
          - exp_labels: { kind: certificate-failed, severity: warning }
            exp_annotations: { summary: "Certificates with the problem certificate-failed: 1. Run: skep system status" }
      - eval_time: 16m
        alertname: SkepCertificateExpires
        exp_alerts:
          - exp_labels: { site: shop.test, severity: critical }
            exp_annotations: { summary: "The certificate of shop.test has less than a day left. Run: skep site ls" }
