# A proxy, an application and a database, with the short forms of most keys.
version: "3.8"
services:
  proxy:
    image: proxy:2
    command: --entry=:80 --title "My blog"
    ports: ["80:80", "8443:443", "5353:53/udp"]
    networks: [public]
    configs: [routes]
    deploy:
      mode: global
      placement:
        constraints: [node.role == manager]
  app:
    image: registry.test/blog/app:${TAG:-1.4}
    entrypoint: ["/bin/start", "--wait"]
    env_file: blog.env
    environment:
      PRICE: $$5
      WORKERS: 4
    networks:
      public:
      private:
        aliases: [backend]
    secrets:
      - source: password
        target: db-password
        uid: "1000"
        mode: 0400
    healthcheck:
      test: wget -qO- http://localhost/health
      interval: 1m30s
      retries: 2
    deploy:
      replicas: 3
      labels: [tier=app]
      update_config: { parallelism: 2, delay: 10s, order: start-first, failure_action: rollback }
      resources:
        limits: { cpus: "0.5", memory: 256M }
        reservations: { memory: 64M }
  db:
    image: postgres:16
    stop_grace_period: 2m
    volumes: ["data:/var/lib/postgresql/data", "/etc/localtime:/etc/localtime:ro"]
    networks: [private]
    secrets: [password]
    deploy:
      endpoint_mode: dnsrr
      restart_policy: { condition: on-failure, max_attempts: 3, window: 2m }
networks:
  public:
  private:
    internal: true
volumes:
  data:
secrets:
  password:
    file: blog.env
configs:
  routes:
    file: blog.env
