FROM debian:13
# The volumes outlive the image, so their owner has a fixed id. The locale is that of the image "postgres".
RUN useradd --uid 5432 --create-home database \
 && install -d -m 700 -o database -g database /data \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      postgresql-17 patroni python3-etcd etcd-server etcd-client haproxy curl locales \
 && localedef -i en_US -f UTF-8 en_US.UTF-8 \
 && rm -rf /var/lib/apt/lists/*
COPY --chmod=755 cluster start-etcd start-patroni /usr/local/bin/
ENV PATH=/usr/lib/postgresql/17/bin:$PATH LANG=en_US.UTF-8 PGHOST=/tmp PGUSER=postgres
USER database
