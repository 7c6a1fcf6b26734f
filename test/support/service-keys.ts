// A project in which each key of a service has a service of its own, with an ordinary but deliberate value.

/** The name of each service starts with its key. Those in the profile `off` are not started. */
export const serviceKeys: Readonly<Record<string, string>> = {
  annotations: "annotations: {a: b}",
  attach: "attach: false",
  cap_add: "cap_add: [NET_ADMIN]",
  cap_drop: "cap_drop: [ALL]",
  command: "command: 'true', restart: 'no'",
  configs: "configs: [page]",
  container_name: "container_name: named",
  depends_on:
    "depends_on: {command: {condition: service_completed_successfully}, profiles: {condition: service_started, required: false}}",
  deploy: "deploy: {replicas: 2}",
  "deploy-zero": "deploy: {replicas: 0}",
  "deploy-global": "deploy: {mode: global}",
  "deploy-dnsrr": "deploy: {endpoint_mode: dnsrr}",
  "deploy-job": "command: 'true', deploy: {mode: replicated-job}",
  "deploy-cron": "command: 'true', deploy: {mode: replicated-job, labels: {skep.cron: '@yearly'}}",
  dns: "dns: 127.0.0.1, dns_opt: [rotate], dns_search: a.test",
  entrypoint: "entrypoint: [env]",
  env_file: "env_file: [{path: none.env, required: false}]",
  environment: "environment: [UNSET]",
  expose: "expose: [80]",
  extends: "extends: attach",
  extra_hosts: "extra_hosts: ['a.test:127.0.0.1'], group_add: ['5'], hostname: a, domainname: b.test",
  healthcheck: "healthcheck: {disable: true}",
  init: "init: false, read_only: true, user: '7', working_dir: /tmp, tmpfs: /run, shm_size: 1m",
  labels: "labels: {a: ''}",
  links: "links: [attach]",
  logging: "logging: {driver: none}",
  "logging-many": "logging: {driver: none}, scale: 2, tty: true",
  "logging-options": "logging: {driver: json-file, options: {mode: non-blocking}}",
  mem_limit: "mem_limit: 64m, mem_reservation: 8m, cpus: 0.5, pids_limit: 50, oom_score_adj: 5",
  network_mode: "network_mode: none",
  "network_mode-host": "network_mode: host",
  "network_mode-sidecar": "network_mode: 'service:expose'",
  networks: "networks: [back]",
  ports: "ports: ['80', '127.0.0.1::53/udp']",
  profiles: "profiles: ['off']",
  pull_policy: "pull_policy: missing",
  restart: "restart: unless-stopped, stop_signal: SIGKILL",
  scale: "scale: 0",
  secrets: "secrets: [key]",
  stdin_open: "stdin_open: true",
  sysctls: "sysctls: {net.core.somaxconn: 64}, ulimits: {nofile: 64}, security_opt: [no-new-privileges]",
  tty: "tty: true",
  volumes: "volumes: [/anonymous, 'data:/data:ro']",
  volumes_from: "volumes_from: [tty]",
  ...Object.fromEntries(
    Object.entries({
      blkio_config: "blkio_config: {weight: 100}",
      build: "build: .",
      cgroup: "cgroup: host, cgroup_parent: a",
      cpu_count: "cpu_count: 1, cpu_percent: 50, cpu_period: 1000, cpu_quota: 1000, cpu_shares: 2, cpuset: '0'",
      cpu_rt_period: "cpu_rt_period: 1000, cpu_rt_runtime: 100",
      credential_spec: "credential_spec: {file: a.json}, isolation: default",
      develop: "develop: {watch: [{action: restart, path: .}]}",
      devices: "devices: [/dev/null], device_cgroup_rules: ['c 1:3 r']",
      external_links: "external_links: [other]",
      gpus: "gpus: all, runtime: nvidia",
      ipc: "ipc: host, pid: host, uts: host, userns_mode: host, privileged: true",
      mac_address: "mac_address: '02:00:00:00:00:01'",
      mem_swappiness: "mem_swappiness: 0, mem_limit: 64m, memswap_limit: 64m, oom_kill_disable: true",
      platform: "platform: linux/arm64, pull_refresh_after: 1h",
      post_start: "post_start: [{command: 'true'}], pre_stop: [{command: 'true'}]",
      storage_opt: "storage_opt: {size: 1G}",
      use_api_socket: "use_api_socket: true",
    }).map(([name, keys]) => [name, `${keys}, profiles: ['off']`]),
  ),
};

/** `names`: the services that the file has. */
export function projectWithKeys(image: string, names = Object.keys(serviceKeys)): string {
  const lines = names.map((name) => {
    const keys = serviceKeys[name] ?? "";
    const command = keys.startsWith("command:") ? "" : "command: sleep 1d, ";
    return `  ${name}: {image: ${image}, stop_grace_period: 0s, ${command}${keys}}`;
  });
  return `services:\n${lines.join("\n")}
volumes: {data: {}}
networks: {back: {internal: true}}
configs: {page: {content: hello}}
secrets: {key: {environment: KEY}}`;
}

/** Each takes the names of services too. */
export const readingCommands = [
  "ps",
  "ps -a --format json",
  "logs",
  "logs --since 1h -t",
  "config",
  "config -q",
  "volumes",
  "stats --no-stream",
];
