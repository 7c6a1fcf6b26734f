# As alerts.test.yml, for the cases that take days. One evaluation a minute would take too long.
rule_files: [../../packaging/alerts.yml]
evaluation_interval: 1h
tests:
  - name: a filling disk alerts; a nightly copy, one import and a rotated log do not
    interval: 5m
    input_series:
      - series: 'skep_node_disk_free_bytes{instance="filling",node="filling",folder="engine"}'
        values: 1000-1x600
      - series: 'skep_node_disk_free_bytes{instance="copy",node="copy",folder="engine"}'
        values: 300x240 300-8x35 20x10 300x240 300-8x35 20x10 300x30
      - series: 'skep_node_disk_free_bytes{instance="import",node="import",folder="engine"}'
        values: 700x400 200x200
      - series: 'skep_node_disk_free_bytes{instance="log",node="log",folder="engine"}'
        values: 400-1x287 400-1x287 400-1x30
    alert_rule_test:
      - eval_time: 2d
        alertname: SkepDiskFilling
        exp_alerts:
          - exp_labels: { node: filling, severity: warning }
            exp_annotations:
              { summary: "A disk of filling will be full within three days. Run: skep volume ls --node filling" }

  - name: a site's usual errors do not alert
    interval: 1m
    input_series:
      - series: 'skep_site_requests{instance="m1",service="shop",side="stable"}'
        values: 0+120x1700
      - series: 'skep_site_errors{instance="m1",service="shop",side="stable"}'
        values: 0x1500 0+40x200
      - series: 'skep_site_requests{instance="m1",service="usual",side="stable"}'
        values: 0+120x1700
      - series: 'skep_site_errors{instance="m1",service="usual",side="stable"}'
        values: 0+12x1700
    alert_rule_test:
      - eval_time: 27h
        alertname: SkepSiteErrors
        exp_alerts:
          - exp_labels: { service: shop, severity: warning }
            exp_annotations: { summary: "Many requests to shop fail. Run: skep site logs --since 1h --status 5xx" }
