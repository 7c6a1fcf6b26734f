# First: skep node update --label-add disk=ssd NODE
services:
  search:
    image: redis:8
    deploy:
      placement:
        constraints: [node.labels.disk == ssd]
  web:
    image: nginx:1.31-alpine
    deploy:
      replicas: 4
      placement:
        preferences: [{ spread: node.labels.zone }]
        max_replicas_per_node: 2
      labels:
        skep.anti-affinity: search
