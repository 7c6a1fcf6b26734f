# Replace example.com with a name that resolves to your nodes.
services:
  traefik:
    image: traefik:v3.7
    command:
      - --providers.swarm.exposedByDefault=false
      - --providers.swarm.network=proxy
      - --serversTransport.maxIdleConnsPerHost=-1
      - --entrypoints.http.address=:80
      - --entrypoints.http.http.redirections.entrypoint.to=https
      - --entrypoints.https.address=:443
      - --entrypoints.https.http.tls.certresolver=acme
      - --certificatesresolvers.acme.acme.tlschallenge=true
      - --certificatesresolvers.acme.acme.storage=/certificates/acme.json
    ports: ["80:80", "443:443"]
    networks: [proxy]
    volumes: [certificates:/certificates]
    deploy:
      labels:
        skep.socket: viewer
        skep.client-address: keep
  web:
    image: traefik/whoami:v1.12
    networks: [proxy]
    deploy:
      replicas: 2
      update_config: { order: start-first }
      labels:
        traefik.enable: "true"
        traefik.http.routers.web.rule: Host(`example.com`)
        traefik.http.services.web.loadbalancer.server.port: "80"
        traefik.swarm.lbswarm: "true"
networks:
  proxy: { name: proxy }
volumes:
  certificates:
