// The areas of `npm run test:areas`: which real-host tests cover which sources. areas.ts has the rules.

export interface Area {
  /** A feature's name, as it appears in the names of its directories and files in every layer of src/. */
  readonly names?: readonly string[];
  /** Sources that no name covers. `a/` is a whole directory, `a/*` only its own files, and `a/b` a prefix. */
  readonly sources?: readonly string[];
  /** The same patterns, relative to test/e2e. One that starts with `!` leaves files to other areas. */
  readonly tests: readonly string[];
  /** Its tests may take 25 minutes instead of 15. */
  readonly isLarge?: boolean;
}

const internet = "networks/{cut-off,firewalld,firewalls,peer-routes,providers,tunnel-faults,ufw,zones}";
const outages = "nodes/{mass-failure,new-manager,outage}";
const disasters = "backups/{drill,host-loss,recovery,rolled-back-disk,survivor}";
const retention = "backups/{deletions,erase,points}";
const projectFiles = "images/{indexed-files,large-project,power-cut,project-files,synced-files}";

/** `npm run test:times -- --check` prints the time of each area. */
export const areas: Readonly<Record<string, Area>> = {
  access: {
    names: [
      "access",
      "audit",
      "ca",
      "identity",
      "keys",
      "limited",
      "payload",
      "payloads",
      "redact",
      "rotations",
      "ssh",
    ],
    sources: [
      "src/api/host/",
      "src/cli/{tls,context,saved-host}.ts",
      "src/daemon/api/",
      "src/worker/task-steps/{confined-,sockets}",
    ],
    tests: ["access/", "services/secrets", "shared-swarm/"],
  },
  apps: { sources: ["examples/"], tests: ["apps/"] },
  backups: {
    names: ["backups", "quiesce", "restic"],
    tests: ["backups/", `!${disasters}`, `!${retention}`],
    isLarge: true,
  },
  certificates: { names: ["certificates"], tests: ["certificates/"] },
  clients: {
    sources: ["src/api/{*,attach/,decode/,encode/,events/,host/,relay/,routes/}", "src/docker/", "src/gotemplate/"],
    tests: ["clients/", "!clients/compose"],
  },
  compose: {
    names: ["compose", "deploy", "projects", "sidecar", "sidecars", "stack", "stacks"],
    tests: ["clients/{compose,docker-stack}", "services/stacks", "networks/sidecars", "shared-swarm/"],
  },
  // What all features share. These tests touch each of them briefly.
  core: {
    sources: [
      "proto/",
      "src/{base,gen}/",
      "src/{cli,daemon,manager,model,store,worker}/*",
      "src/cli/{flags/,host/,commands/*}",
      "src/manager/control/",
      "src/model/{cluster,labels,validation}/",
    ],
    tests: ["shared-swarm/", "services/main-job", "manual/{demo-embedded,quick-start}", "week/week.test"],
  },
  "daily-work": { names: ["exec", "logs", "one-off", "one-offs", "port-forward"], tests: ["daily-work/"] },
  disasters: { names: ["drill", "recovery", "restore", "restores", "state-file"], tests: [disasters] },
  export: { names: ["export", "exported", "reverse"], tests: ["export/"] },
  harness: { sources: ["test/e2e/support/", "Dockerfile", "docker-compose.test.yml"], tests: ["harness/"] },
  images: {
    names: ["emulation", "images", "logins", "registries", "registry"],
    tests: ["images/", `!${projectFiles}`],
  },
  insight: {
    names: [
      "board",
      "completion",
      "doctor",
      "explain",
      "journal",
      "notifier",
      "notify",
      "problems",
      "top",
      "ui",
      "usage",
      "warnings",
    ],
    sources: ["src/manager/insight/", "src/cli/commands/system/"],
    tests: ["cli/", "ui/"],
  },
  install: {
    names: ["machines"],
    sources: ["bin/", "packaging/", "scripts/{build.mjs,bundle.mjs,release}", "src/daemon/process/"],
    tests: ["install/", "!install/{machine,old-kernel}."],
  },
  internet: {
    names: ["host-firewall", "input-rules", "tunnel", "zones"],
    tests: [internet, "cli/doctor-nat"],
  },
  // One file, which emulates a machine.
  kernel: { sources: ["packaging/"], tests: ["install/machine."], isLarge: true },
  managers: {
    names: ["members", "raft", "rpc"],
    sources: ["src/daemon/{connection,managing,storage}/", "src/cli/commands/swarm/"],
    tests: ["managers/", outages, "upgrade/replacement"],
  },
  manual: { sources: ["README.md", "docs/learn/", "scripts/demo", "website/"], tests: ["manual/", "!manual/postgres"] },
  migration: { names: ["migration"], tests: ["migration/"] },
  networks: { names: ["allocator", "listeners", "network", "networks", "ports"], tests: ["networks/", `!${internet}`] },
  nodes: {
    names: ["node", "nodes"],
    sources: [
      "src/engine/",
      "src/daemon/on-demand/",
      "src/manager/dispatcher/",
      "src/worker/{agent,container,host,task-steps,tasks}/",
    ],
    tests: ["nodes/", `!${outages}`],
  },
  // One file, which waits for each failover.
  postgres: { sources: ["docs/guides/postgres.md", "examples/postgres/"], tests: ["manual/postgres"], isLarge: true },
  pools: { names: ["pools", "pool-names"], tests: ["volumes/pool"] },
  retention: { names: ["erasure", "points", "restic"], tests: [retention] },
  standby: { names: ["standby", "standbys", "promotion"], tests: ["volumes/standby", "!volumes/standby-failover"] },
  failover: { names: ["failover", "lease", "leases"], tests: ["volumes/standby-failover"] },
  // One file, which emulates a machine.
  "pools-kernel": { sources: ["src/worker/volumes/pools/host/image.ts"], tests: ["install/old-kernel."] },
  previews: { names: ["previews"], sources: ["examples/git/"], tests: ["previews/"] },
  "project-files": {
    names: ["mounts", "project-files"],
    tests: [projectFiles, "backups/project-history", "volumes/{matrix,validation,writers}"],
  },
  releases: {
    names: ["canaries", "canary", "drain", "progress", "releases", "replacement", "rollouts", "traffic"],
    sources: ["src/manager/orchestrator/update/"],
    tests: ["releases/", "networks/load", "sites/{bad-releases,slow-starts}"],
  },
  services: {
    names: ["autoscaler", "groups", "jobs", "placement", "probe", "rebalancer"],
    sources: [
      "src/cli/commands/service/",
      "src/manager/orchestrator/",
      "src/model/{services,tasks}/",
      "src/scheduler/",
    ],
    tests: ["services/", "jobs/"],
  },
  sites: { names: ["sites"], tests: ["sites/"] },
  upgrade: {
    names: ["safeguards", "upgrade"],
    sources: ["src/store/{format,agent-features}.ts", "src/store/migrations/", "src/daemon/too-old.ts"],
    tests: ["upgrade/"],
  },
  volumes: {
    names: ["homes", "volumes"],
    tests: ["volumes/", "!volumes/{validation,writers,matrix.long,pool,standby}"],
    isLarge: true,
  },
  week: { tests: ["week/"] },
};

/** Each file in these directories must belong to an area. */
export const sourceRoots: readonly string[] = ["bin", "examples", "packaging", "proto", "src"];
