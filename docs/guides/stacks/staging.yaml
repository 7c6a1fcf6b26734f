# First: write POSTGRES_PASSWORD=... and your other settings into shop.env and staging.env.
name: staging
services:
  web:
    image: registry.example.com/shop:${TAG:-1}
    env_file: ${COMPOSE_PROJECT_NAME}.env
    volumes: [uploads:/app/uploads]
    deploy:
      replicas: 2
      labels:
        skep.http: ${COMPOSE_PROJECT_NAME}.example.com:80
        skep.data.writers: replicas
  db:
    image: postgres:17
    env_file: ${COMPOSE_PROJECT_NAME}.env
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: psql -h 127.0.0.1 -U postgres -l, interval: 5s, start_period: 5m }
volumes:
  data:
  uploads:
