services:
  web:
    image: nginx:1.30-alpine
    ports: ["8080:80"]
    healthcheck:
      test: wget -qO- http://127.0.0.1/
      interval: 5s
      start_period: 30s
    deploy:
      replicas: 3
      resources:
        reservations: { cpus: "0.25", memory: 64M }
        limits: { memory: 256M }
