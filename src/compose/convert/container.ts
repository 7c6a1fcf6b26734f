// The ContainerSpec of a service.
import { definedFields } from "../../base/index.ts";
import {
  type ContainerSpec,
  capabilitiesToCreate,
  type HealthConfig,
  type Isolation,
  type Ulimit,
} from "../../docker/index.ts";
import { ComposeError } from "../messages.ts";
import { hookShape } from "../schema/service.ts";
import { expand } from "../schema/shape.ts";
import { child, scalarText } from "../tree.ts";
import { convertHostAccess, hasNoNewPrivileges } from "./host-access.ts";
import { convertMounts } from "./mounts.ts";
import { convertFileReferences, usePayload } from "./payloads.ts";
import { type Scope, stackLabels } from "./scope.ts";
import { definedFieldsIfAny, sortedBy, Value } from "./value.ts";

/** Converts a service's container. */
export async function convertContainer(key: string, service: Value, scope: Scope): Promise<ContainerSpec> {
  // Secrets and configs have no ids yet. Skep's own fields are always present, because an absent field keeps its value.
  const { added, dropped } = capabilitiesToCreate(
    service.at("cap_add").texts ?? [],
    service.at("cap_drop").texts ?? [],
  );
  const credentials = convertCredentials(service.at("credential_spec"), scope);
  return definedFields({
    // A swarm takes an image ID only with its algorithm.
    Image: service.at("image").text?.replace(/^[0-9a-f]{64}$/, "sha256:$&") ?? builtImage(key, service, scope),
    Labels: stackLabels(service, scope),
    ...convertCommand(service),
    Hostname:
      // `convertHostname` applies only to a stack with Swarm's defaults, and not when imitating the Docker CLI.
      scope.defaults === "compose" || scope.reading.quirks?.has("hostname")
        ? service.at("hostname").text
        : convertHostname(key, service),
    Env: convertEnvironment(service),
    Dir: service.at("working_dir").text,
    User: service.at("user").text,
    Groups: service.at("group_add").texts,
    Privileges: { CredentialSpec: credentials, SELinuxContext: null, NoNewPrivileges: hasNoNewPrivileges(service) },
    Init: service.at("init").flag,
    StopSignal: service.at("stop_signal").text,
    TTY: service.at("tty").flag,
    OpenStdin: service.at("stdin_open").flag,
    ReadOnly: service.at("read_only").flag,
    Mounts: convertMounts(service, scope),
    StopGracePeriod: service.at("stop_grace_period").nanoseconds,
    Healthcheck: convertHealthcheck(service.at("healthcheck")),
    Hosts: convertHosts(service),
    DNSConfig: definedFieldsIfAny({
      Nameservers: service.at("dns").texts,
      Search: service.at("dns_search").texts,
      Options: service.at("dns_opt").texts,
    }),
    Secrets: convertSecrets(service, scope),
    Configs: [
      ...convertConfigs(service, scope),
      ...(credentials?.Config ? [{ Runtime: {}, ConfigID: "", ConfigName: credentials.Config }] : []),
    ],
    Isolation: service.at("isolation").word<Isolation>(),
    Sysctls: service.at("sysctls").record,
    CapabilityAdd: added,
    CapabilityDrop: dropped,
    Ulimits: sortedBy(service.at("ulimits").entries.map(convertUlimit), ({ Name }) => Name),
    OomScoreAdj: service.at("oom_score_adj").number,
    Hooks:
      scope.defaults === "compose"
        ? definedFieldsIfAny({
            PostStart: convertHooks(service.at("post_start"), scope),
            PreStop: convertHooks(service.at("pre_stop"), scope),
          })
        : undefined,
    ShmSize: service.at("shm_size").bytes ?? 0,
    HostAccess: await convertHostAccess(service, scope),
  });
}

function convertEnvironment(owner: Value): readonly string[] {
  return owner
    .at("environment")
    .entries.map(([name, { tree }]) => (scalarText(tree) === undefined ? name : `${name}=${scalarText(tree)}`))
    .sort();
}

/** A malformed hook is no error. Its whole key is reported as unsupported, which the user may have accepted already. */
function expandHooks(list: Value, { reading }: Scope): readonly Value[] {
  try {
    return list.items.map((hook) => {
      hook.accept();
      return new Value(hook.tree && expand(hookShape, hook.tree, reading), hook.place, reading.warnings);
    });
  } catch (error) {
    if (!(error instanceof ComposeError)) throw error;
    list.ignore(error.message);
    return [];
  }
}

function convertHooks(list: Value, scope: Scope) {
  const hooks = expandHooks(list, scope).filter(
    (hook) => hook.at("command").texts?.length || hook.ignore("the hook has no command"),
  );
  if (hooks.length === 0) return undefined;
  const converted = hooks.map((hook) =>
    definedFields({
      Command: hook.at("command").texts,
      User: hook.at("user").text,
      Dir: hook.at("working_dir").text,
      Env: convertEnvironment(hook),
      Privileged: hook.at("privileged").flag,
    }),
  );
  for (const hook of hooks) hook.warnOfUnread();
  return converted;
}

export const convertSecrets = (service: Value, scope: Scope) =>
  convertFileReferences("secret", service, scope).map(({ name, File }) => ({ File, SecretID: "", SecretName: name }));

export const convertConfigs = (service: Value, scope: Scope) =>
  convertFileReferences("config", service, scope).map(({ name, File }) => ({ File, ConfigID: "", ConfigName: name }));

export const convertHosts = (service: Value) =>
  service.at("extra_hosts").texts?.map((line) => line.split("=").reverse().join(" "));

/** The name that Docker Compose gives the image. A deploy replaces it with the name of the stored image. */
function builtImage(key: string, service: Value, scope: Scope): string {
  if (child(service.tree, "build") === undefined) service.refuse('no image specified. Add the key "image" or "build".');
  return `${scope.name}-${key}`.toLowerCase();
}

/**
 * A service's name resolves only to healthy tasks, so a health check such as `curl http://web` in `web` could never
 * pass. That name therefore becomes the container's hostname, unless the file sets one.
 */
function convertHostname(key: string, service: Value): string | undefined {
  const given = service.at("hostname").text;
  const check = service.at("healthcheck");
  if (check.at("disable").flag === true) return given;
  const test = check.at("test");
  const called = test.texts?.join(" ").match(hostInCommand);
  const own = [key, service.at("container_name").text].find((name) => name && name !== given && called?.includes(name));
  if (own === undefined) return given;
  test.warn(
    `the name ${own} resolves only to healthy tasks${given ? ". Use localhost" : ", so it is set as the container's hostname to let the health check reach it"}`,
    given ? "unreachable own name" : "own name as hostname",
  );
  return given ?? own;
}

/** `http://NAME`, `-h NAME`, `--host=NAME`, `nc -z NAME` and `NAME:80` */
const hostInCommand = /(?<=:\/\/| -[hz] | --host[ =])[\w.-]+|(?<=[ =@"'])[\w.-]+(?=:\d)/g;

/** For an engine, one empty word clears the entrypoint of the image. */
export function convertCommand(service: Value): Pick<ContainerSpec, "Command" | "Args"> {
  const entrypoint = service.at("entrypoint").texts;
  const command = service.at("command").texts;
  if (command?.length === 0 && !entrypoint)
    service.at("command").ignore("the image's default command is used. Set entrypoint to clear it");
  return definedFields({ Command: entrypoint?.length === 0 ? [""] : entrypoint, Args: command });
}

function convertCredentials(spec: Value, scope: Scope): { Config: string; File: string; Registry: string } | null {
  const config = spec.at("config");
  const Config = config.exists ? usePayload("config", config, scope) : undefined;
  const given = definedFieldsIfAny({ Config, File: spec.at("file").text, Registry: spec.at("registry").text });
  return given ? { Config: "", File: "", Registry: "", ...given } : null;
}

function convertHealthcheck(check: Value): HealthConfig | undefined {
  if (check.at("disable").flag === true) {
    check.accept();
    return { Test: ["NONE"] };
  }
  const test = check.at("test");
  if (!["CMD", "CMD-SHELL", "NONE", undefined].includes(test.texts?.[0]))
    test.refuse('a list must start with "CMD", "CMD-SHELL" or "NONE"');
  if (!check.at("start_period").exists)
    check.at("start_interval").warn("it applies only during a start period. Set start_period too");
  return definedFieldsIfAny({
    Test: test.texts,
    Interval: check.at("interval").nanoseconds,
    Timeout: check.at("timeout").nanoseconds,
    StartPeriod: check.at("start_period").nanoseconds,
    StartInterval: check.at("start_interval").nanoseconds,
    Retries: check.at("retries").number,
  });
}

function convertUlimit([Name, limit]: readonly [string, Value]): Ulimit {
  const Soft =
    limit.at("soft").number ?? limit.at("hard").number ?? limit.refuse('must be a number, or have "soft" and "hard"');
  return { Name, Soft, Hard: limit.at("hard").number ?? Soft };
}
