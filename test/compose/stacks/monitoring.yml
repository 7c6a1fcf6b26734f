# Anchors, the long forms of keys, and settings that reach the host.
version: "3.9"
x-agent: &agent
  user: "65534:65534"
  read_only: true
  init: true
  logging:
    driver: json-file
    options: { max-size: 10m }
  networks: [metrics]
services:
  exporter:
    <<: *agent
    image: exporter:1
    hostname: "{{.Node.Hostname}}"
    cap_add: [SYS_TIME]
    cap_drop: [ALL]
    ports:
      - { target: 9100, published: 9100, mode: host }
    volumes:
      - { type: bind, source: /proc, target: /host/proc, read_only: true }
      - { type: tmpfs, target: /cache, tmpfs: { size: 1048576 } }
    deploy: { mode: global }
  collector:
    <<: *agent
    image: collector:2
    user: root
    working_dir: /srv
    dns: [192.0.2.53]
    dns_search: example.test
    extra_hosts: ["archive:192.0.2.7"]
    sysctls: { net.core.somaxconn: 1024 }
    ulimits:
      nofile: { soft: 1024, hard: 4096 }
    labels: { team: platform }
    ports: ["9090-9091:9090-9091"]
    volumes:
      - { type: volume, source: series, target: /series, volume: { nocopy: true } }
    deploy:
      replicas: 2
      placement:
        max_replicas_per_node: 1
        preferences: [spread: node.labels.zone]
      rollback_config: { parallelism: 0, order: stop-first }
networks:
  metrics:
    attachable: true
    driver_opts: { encrypted: "" }
    ipam:
      config: [subnet: 10.40.0.0/24]
volumes:
  series:
    driver_opts: { type: nfs, o: addr=192.0.2.9, device: ":/series" }
