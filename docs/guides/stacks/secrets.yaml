# First: export API_TOKEN=...
services:
  web:
    image: nginx:1.31-alpine
    secrets: [token]
    configs:
      - { source: page, target: /usr/share/nginx/html/index.html }
secrets:
  token: { environment: API_TOKEN }    # or file: token.txt
configs:
  page: { content: Hello }             # or file: index.html
