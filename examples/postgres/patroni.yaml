# The script "cluster" adds the member's name and the passwords.
scope: postgres
etcd3: { hosts: "etcd-1:2379,etcd-2:2379,etcd-3:2379" }
restapi: { listen: "0.0.0.0:8008" }
log: { deduplicate_heartbeat_logs: true }
watchdog: { mode: "off" }

# Only the first deploy reads this part. "cluster ctl edit-config" changes its "dcs" later.
bootstrap:
  initdb: [data-checksums]
  post_bootstrap: cluster create-app
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # A commit waits for each synchronous standby, and only those may take over. Once one has, the former primary can
    # confirm nothing, even if it was frozen and knows nothing of the change. The mode "quorum" does not promise that.
    synchronous_mode: true
    # Both standbys may take over, so the one that is ahead does. Otherwise commits would wait for its pg_rewind, which
    # copies the whole log. While one standby is down, the other is enough.
    synchronous_node_count: 2
    # Without this, a primary that has no standby confirms rows alone.
    synchronous_mode_strict: true
    # A synchronous standby has each confirmed row, however far a large open transaction is ahead of it.
    maximum_lag_on_failover: 1099511627776
    primary_start_timeout: 0
    # The primary can outlast a failure of etcd, if all other members answer it within 2 s.
    failsafe_mode: true
    member_slots_ttl: 7d
    postgresql:
      use_pg_rewind: true
      parameters: { max_connections: 100 }

postgresql:
  listen: "0.0.0.0:5432"
  data_dir: /data/pg
  use_unix_socket: true
  use_unix_socket_repl: true
  basebackup: { checkpoint: fast }
  pg_hba:
    - local all all trust
    - local replication all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  parameters:
    shared_buffers: 128MB
    unix_socket_directories: /tmp
    # Without this bound, the log that waits for a dead member fills the disk.
    max_slot_wal_keep_size: 4GB
    wal_sender_timeout: 15s
    wal_receiver_timeout: 15s
    wal_retrieve_retry_interval: 1s
    # These end the sessions of a dead host, which would keep their locks for hours.
    tcp_keepalives_idle: 10
    tcp_keepalives_interval: 3
    tcp_keepalives_count: 3
    client_connection_check_interval: 2s
