// Every command that can replace a task or change a spec. A rule that must hold "whichever command does it" is tested
// against this table, and help.test.ts fails until a new command is listed here.

/**
 * special-changes.ts provides all but `daemon` and `docker`, which a cluster in memory lacks. Their rules are tested in
 * test/daemon/restore-from-target.test.ts and test/cli/migration.
 */
export type Need = "volume" | "directory" | "site" | "job" | "backup" | "drill" | "hosts" | "daemon" | "docker";

export interface Change {
  /** `spec`: it can store another spec, or return to an earlier one. `task`: it can only end or start tasks. */
  readonly changes: "spec" | "task";
  /**
   * Its forms, for the service `app` of the project `shop`, which has the secret `shop_key` and the config `shop_conf`.
   * ` && ` joins a command with the one that undoes it, or that it needs first. `NODE` stands for the task's node,
   * `OTHER` for another node, `VOLUME` for the task's volume, and `DIRECTORY` for its directory. `-` reads the new value from the input.
   */
  readonly forms: readonly string[];
  /** What it needs beyond a deployed project with two releases. */
  readonly needs?: Need;
}

const spec = (...forms: readonly string[]): Change => ({ changes: "spec", forms });
const task = (...forms: readonly string[]): Change => ({ changes: "task", forms });
const update = (flags: string) => `service update ${flags} shop_app`;
const canary = update("--label-add skep.canary=1 --env-add CANARY=1 -d");

export const changeCommands: Readonly<Record<string, Change>> = {
  "compose create": spec("compose create --force-recreate && compose start"),
  "compose down": spec("compose down && compose up -d", "compose down app && compose up -d"),
  "compose kill": task("compose kill && compose start"),
  "compose pause": task("compose pause && compose unpause"),
  "compose pull": spec("compose pull && compose up -d"),
  "compose restart": spec("compose restart"),
  "compose rm": spec("compose rm -sf && compose up -d"),
  "compose run": spec("compose stop && compose run -d app true && compose start"),
  "compose scale": spec("compose scale app=0 && compose scale app=1", "compose scale app=2 && compose scale app=1"),
  "compose start": task("compose stop app && compose start app"),
  "compose stop": task("compose stop && compose up -d"),
  "compose unpause": task("compose pause app && compose unpause app"),
  "compose up": spec(
    "compose up -d",
    "compose up -d --force-recreate",
    "compose up -d --no-recreate",
    "compose up -d --pull always",
    "compose up -d --renew-anon-volumes",
    "compose up -d --scale app=2 && compose up -d",
    "compose up -d --scale app=2 --force-recreate && compose up -d",
  ),
  "config rollback": spec("config rotate shop_conf - && config rollback shop_conf"),
  "config rotate": spec("config rotate shop_conf -"),
  "secret rollback": spec("secret rotate shop_key - && secret rollback shop_key"),
  "secret rotate": spec("secret rotate shop_key -"),
  "service pause": task(`${update("--force -d")} && service pause shop_app && service resume shop_app`),
  "service promote": spec(`${canary} && service promote shop_app`),
  "service rebalance": task("service rebalance shop_app"),
  "service restart": spec("service restart shop_app"),
  "service resume": task(`${update("--env-add B=1 -d")} && service pause shop_app && service resume shop_app`),
  "service rm": spec("service rm shop_app && compose up -d", "service rm shop_app && stack deploy shop"),
  "service rollback": spec(
    "service rollback shop_app",
    "service rollback --to 1 shop_app",
    `${canary} && service rollback shop_app`,
  ),
  "service scale": spec(
    "service scale shop_app=0 && service scale shop_app=1",
    "service scale shop_app=2 && service scale shop_app=1",
  ),
  "service update": spec(
    update("--force"),
    update("--rollback"),
    update("--env-add A=1"),
    update("--env-add A=2 --update-order start-first"),
    update("--env-add A=3 --replicas 2"),
    update("--force --label-rm com.docker.stack.namespace"),
    update("--force --autoscale-max 3 --autoscale-cpu 70%"),
    update("--constraint-add node.id==OTHER"),
  ),
  "stack cancel": task("stack deploy -d shop && stack cancel shop"),
  "stack deploy": spec("stack deploy shop", "stack deploy --prune shop", "stack deploy --rollback-on-failure shop"),
  "stack restart": spec("stack restart shop"),
  "stack rm": spec("stack rm shop && stack deploy shop", "stack rm shop && compose up -d"),
  "stack rollback": spec("stack rollback --yes shop", "stack rollback --to 1 shop"),
  "stack start": task("stack stop shop && stack start shop"),
  "stack stop": task("stack stop shop && stack deploy shop"),
  "node update": task("node update --availability drain --wait NODE && node update --availability active NODE"),
  "volume move": { ...task("volume move VOLUME OTHER"), needs: "volume" },
  "volume convert": { ...spec("volume convert DIRECTORY"), needs: "directory" },
  "site maintenance": { ...spec("site maintenance on shop.test && site maintenance off shop.test"), needs: "site" },
  "job pause": { ...task("job pause shop_app"), needs: "job" },
  "job resume": { ...task("job pause shop_app && job resume shop_app"), needs: "job" },
  "job run": { ...task("job run shop_app", "job run --replace shop_app"), needs: "job" },
  "backup restore": { ...task("backup restore --yes VOLUME", "backup restore --yes --all"), needs: "backup" },
  "backup run": { ...task("backup run"), needs: "backup" },
  "volume backup": { ...task("volume backup --mode stop -o data.tar VOLUME"), needs: "backup" },
  "volume restore": { ...task("volume restore --yes -i data.tar VOLUME"), needs: "backup" },
  "system end-drill": { ...task("system end-drill"), needs: "drill" },
  "system restore": { ...spec("system restore --replace state.backup"), needs: "daemon" },
  "volume forget": { ...task("volume forget --yes VOLUME"), needs: "hosts" },
  "node rm": { ...task("node rm --force NODE"), needs: "hosts" },
  "swarm leave": { ...task("swarm leave --force"), needs: "hosts" },
  "move back": { ...spec("move back"), needs: "docker" },
  "move start": { ...spec("move start"), needs: "docker" },
};

/** The forms that a deployed project suffices for, each as its command lines. */
export function changeForms(): readonly (readonly string[])[] {
  return Object.values(changeCommands)
    .filter((change) => change.needs === undefined)
    .flatMap(({ forms }) => forms.map((form) => form.split(" && ")));
}

/** The other commands of each noun. They leave the spec and the tasks of an existing service alone. */
export const otherCommands: Readonly<Record<string, string>> = {
  access: "create ls revoke update whoami",
  backup: "files forget init kept ls off snapshots update",
  completion: "bash fish zsh",
  compose: "build config cp events exec export images logs ls port ps push stats top version volumes wait",
  config: "create history inspect ls prune rm",
  image: "ls prune push",
  job: "history logs ls",
  move: "check copy finish reopen status",
  network: "create inspect ls prune rm",
  node: "add demote inspect ls promote ps stats",
  notify: "test",
  registry: "login logout ls",
  secret: "create history inspect ls prune rm",
  service: "create exec explain history inspect logs ls plan port-forward ps run stats",
  site: "logs ls retry",
  stack: "config erase export history logs ls plan ps services",
  swarm: "ca init join join-token unlock unlock-key update upgrade",
  system: "backup history info status",
  volume: "dismiss inspect ls prune rm",
};
