# The stack in the pictures. Small shell loops make the log lines and the load.
x-service: &service
  image: web:1.4
  stop_signal: SIGKILL
x-small: &small
  reservations: { cpus: "0.15", memory: 1G }

services:
  proxy:
    <<: *service
    networks: [front]
    ports: ["8080:80"]
    deploy: { mode: global }
  web:
    <<: *service
    command: [sh, -c, "httpd; while sleep 2; do wget -qO- api/bin/busybox | md5sum | xargs echo GET /catalog 200; done"]
    environment: { API_URL: "http://api", LOG_LEVEL: info }
    networks: [front]
    deploy:
      replicas: 8
      resources: *small
      update_config: { parallelism: 3, delay: 2m }
  api:
    <<: *service
    command: [httpd, -f, -h, /]
    networks: [front, back]
    deploy: { replicas: 6, resources: *small }
  queue:
    <<: *service
    networks: [back]
    deploy: { replicas: 4 }
  db:
    <<: *service
    networks: [back]
    deploy:
      replicas: 3
      resources:
        reservations: { cpus: "0.5", memory: 2G }
      placement: { constraints: [node.labels.disk==ssd], max_replicas_per_node: 1 }

networks:
  front:
  back:
