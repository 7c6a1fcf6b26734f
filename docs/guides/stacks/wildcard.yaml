services:
  lego:
    image: goacme/lego:v4.35.2   # v5 has other commands and flags
    environment:
      CF_DNS_API_TOKEN_FILE: /run/secrets/dns-token
    secrets: [dns-token]
    volumes: [data:/data]
    entrypoint: [sh, -ec]
    command:
      - |
        apk add -q curl
        pem=/data/certificates/_.example.com.pem
        [ -f $$pem ] && action=renew || action=run
        /lego --path /data --pem --accept-tos --email admin@example.com \
          --dns cloudflare --domains '*.example.com' --domains example.com $$action
        printf '{"Name":"tls_wildcard","Labels":{"com.docker.stack.namespace":"tls"},"Data":"%s"}' \
          "$$(base64 -w 0 $$pem)" > /dev/shm/body
        post() { curl -fsS --unix-socket /var/run/docker.sock --json @/dev/shm/body "http://skep$$1"; }
        post /secrets/create 2> /dev/null || post /skep/v1/secrets/tls_wildcard/rotate
    deploy:
      mode: replicated-job
      restart_policy: { condition: none }
      labels:
        skep.cron: 17 4 * * *
        skep.socket: deployer
        skep.socket.certificate: tls_wildcard
secrets:
  dns-token: { environment: API_TOKEN }
volumes:
  data:
