services:
  web:
    image: nginx:1.31-alpine
    ports: ["8080:80"]
    networks: [front, back]
    deploy:
      replicas: 2
  cache:
    image: redis:8
    networks: [back]
networks:
  front:
  back:
    internal: true    # no route to the host or the internet
