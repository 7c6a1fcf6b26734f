x-app: &app
  build: .
  init: true
  secrets: [password]

services:
  web:
    <<: *app
    environment: { ROLE: web }
    pre_start:
      - command: sql -f /app/migration.sql
    depends_on:
      db: { condition: service_healthy }
    labels:
      skep.probe: http://:8080/healthy
    healthcheck: { interval: 5s, start_period: 1m }
    deploy:
      replicas: 2
      labels:
        skep.http: shop.example.com:8080

  # It has no site, so a failed update pauses. The check makes its probe fail on every node.
  search:
    <<: *app
    ports: ["8081:8080"]
    labels:
      skep.probe: http://:8080/healthy
      skep.unhealthy: keep
    healthcheck: { interval: 1s, retries: 2, start_period: 1m }
    deploy:
      mode: global
      update_config: { order: start-first }

  report:
    <<: *app
    command: sql -c "insert into reports default values"
    depends_on: [web]
    deploy:
      mode: replicated-job
      restart_policy: { condition: none }
      labels:
        skep.cron: "*/10 * * * * *"

  db:
    image: postgres:15
    hostname: db
    secrets: [password]
    volumes: [data:/data]
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 2s
      start_period: 3m
    deploy:
      placement:
        constraints: [node.labels.disk == ssd]

secrets:
  password: { file: password.txt }
volumes:
  data:
