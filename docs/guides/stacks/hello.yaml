# One web server on each node: a quick test of a new or repaired swarm.
services:
  web:
    image: traefik/whoami:v1.12
    ports: ["8080:80"]
    deploy:
      mode: global
