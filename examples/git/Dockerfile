FROM busybox
COPY index.html /www/
USER nobody
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
