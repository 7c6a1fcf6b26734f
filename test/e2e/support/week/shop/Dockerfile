FROM psql:15
COPY . /app
ENV PATH=/app:/bin
USER 65534
CMD ["serve"]
