services:
  web:
    image: nginx:${TAG:-1.31-alpine}
    ports: ["8080:80"]
    depends_on:
      cache: { condition: service_healthy }
    deploy:
      replicas: 2
  cache:
    image: redis:8
    healthcheck:
      test: redis-cli ping
      interval: 5s
