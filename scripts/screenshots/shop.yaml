# The stack in the pictures. Small shell loops make the log lines and the load.
x-service: &service
  image: web:1.4
  stop_signal: SIGKILL
x-small: &small
  reservations: { cpus: "0.05", memory: 1G }

services:
  web:
    <<: *service
    command:
      [
        sh,
        -c,
        "echo shop > /www/index.html; httpd -h /www; while sleep 2; do wget -qO- api/bin/busybox | md5sum | xargs echo GET /catalog 200; done",
      ]
    environment: { API_URL: "http://api", LOG_LEVEL: info }
    networks: [front]
    deploy:
      replicas: 8
      labels: { skep.http: "shop.example.com:80" }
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
    command: [sh, -c, "head -c 48000000 /dev/urandom > /data/rows; exec sleep 9999"]
    volumes: [data:/data]
    networks: [back]
    deploy:
      resources:
        reservations: { cpus: "0.5", memory: 2G }
  search:
    <<: *service
    networks: [back]
    deploy:
      replicas: 3
      resources:
        reservations: { cpus: "1.1", memory: 2G }
      placement: { constraints: [node.labels.disk==ssd] }

volumes:
  data:

networks:
  front:
  back:
