services:
  web:
    build: .
    init: true
    volumes: [uploads:/uploads]
    deploy:
      labels:
        skep.http: shop.example.com:8080

volumes:
  uploads:
