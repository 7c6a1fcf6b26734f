# This image acts as a host, with a Docker Engine and the Skep daemon. It is for trying a cluster on one machine; a real host
# runs the daemon beside its engine, see packaging/skep.service.
#   docker build -t skep-node .
#   docker run -d --privileged --name h1 --hostname h1 skep-node
#   docker exec h1 skep swarm init
# BASE has Node 26.4 or newer, and apt-get or the programs that a host needs.
# The image has no restic, so its backups need a BASE with restic 0.17 or newer.
# docker-compose.test.yml makes five such hosts.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS build
WORKDIR /src
COPY . .
# .dockerignore keeps the packages of this machine out; a context that brings its own needs no registry.
RUN [ -d node_modules ] || npm ci --ignore-scripts
RUN node scripts/build.mjs && rm -r dist/maps dist/inputs.json

FROM ${BASE}
RUN command -v dockerd || { \
      apt-get update && \
      apt-get install -y --no-install-recommends ca-certificates docker.io \
        iproute2 nftables iptables conntrack haproxy rsync btrfs-progs wireguard-tools && \
      rm -rf /var/lib/apt/lists/*; \
    }
COPY --from=build /src/package.json /src/LICENSE /src/README.md /opt/skep/
COPY --from=build /src/bin /opt/skep/bin
COPY --from=build /src/dist /opt/skep/dist
COPY --from=build /src/packaging /opt/skep/packaging
RUN mkdir -p /usr/local/bin && ln -s /opt/skep/bin/skep /usr/local/bin/skep && \
    skep completion bash >>/etc/bash.bashrc
VOLUME /var/lib/docker /var/lib/skep
EXPOSE 2377/tcp
ENTRYPOINT ["/bin/sh", "/opt/skep/packaging/entry.sh"]
