# What differs in a preview. Each site needs a name of its own here.
services:
  web:
    deploy:
      labels:
        skep.http: ${COMPOSE_PROJECT_NAME}.${PREVIEW_DOMAIN:?}:8080
        skep.http.redirect: !reset null
        skep.http.password: users

secrets:
  users:
    environment: PREVIEW_USERS
