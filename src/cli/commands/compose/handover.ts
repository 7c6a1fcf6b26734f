// What `up` does about things that already run: Docker Compose's containers, an older stack, and other projects.
import { escapeControls, listSome } from "../../../base/index.js";
import type { Stack } from "../../../compose/index.js";
import {
  composeProjectLabel,
  composeServiceLabel,
  containerNameOf,
  type Service,
  type ServiceSpec,
  stackLabel,
} from "../../../docker/index.js";
import { defaultsLabel } from "../../../model/index.js";
import { type Client, filtersParam } from "../../client.js";
import { paintFor } from "../../colour.js";
import type { CommandContext } from "../../command.js";
import { CliError, ignoreCliError } from "../../errors.js";
import { planLines } from "../service/plan-text.js";
import type { StackChanges } from "../stack/changes.js";
import { defaultsOf } from "../stack/defaults.js";
import { ask } from "./first-up.js";
import type { ComposeCall, upFlags } from "./flags.js";

interface ListedContainer {
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Name?: string; readonly Destination: string }[];
}

/** Refuses to start a second copy of a project on the same volumes. Only the daemon's own host is checked. */
export async function requireHandover(project: string, { client, io }: CommandContext): Promise<void> {
  const filters = filtersParam({ label: [`${composeProjectLabel}=${project}`, "com.docker.compose.config-hash"] });
  const containers =
    (await client.get<ListedContainer[]>("/containers/json", { query: { all: 1, filters } }).catch(ignoreCliError)) ??
    [];
  const anonymous = containers.flatMap(({ Labels, Mounts = [] }) =>
    Mounts.filter(({ Name = "" }) => /^[0-9a-f]{64}$/.test(Name)).map(({ Name, Destination }) =>
      escapeControls(`  ${Labels[composeServiceLabel]}: ${Name}:${Destination}`),
    ),
  );
  const note =
    anonymous.length === 0
      ? []
      : [
          "Docker Compose's anonymous volumes are not taken over. To keep one, mount it as an external volume:",
          ...anonymous,
        ];
  const running = containers.filter(({ State }) => ["running", "paused", "restarting"].includes(State));
  if (running.length === 0) return note.length > 0 ? io.stderr.write(`WARNING: ${note.join("\n")}\n`) : undefined;
  const names = escapeControls(
    listSome(
      running.map(({ Labels }) => Labels[composeServiceLabel] ?? ""),
      5,
    ),
  );
  throw new CliError(
    [
      `Docker Compose is running the project ${project} on this node (${names}). Nothing was changed.`,
      `To hand it over, run 'docker compose -p ${project} down' there, without -v. Then repeat this command in the project's directory on that node, ` +
        "so that the services find their named volumes and bind mounts.",
      ...note,
    ].join("\n"),
  );
}

/** `docker exec NAME` must keep reaching the project that had the name first. */
export async function requireFreeNames(stack: Stack, members: readonly Service[], client: Client): Promise<void> {
  const nameOf = ({ TaskTemplate }: ServiceSpec) => containerNameOf(TaskTemplate.ContainerSpec?.Labels, 1);
  const held = new Set(members.map(({ Spec }) => nameOf(Spec)));
  const added = stack.services.map(({ spec }) => nameOf(spec)).filter((name) => name && !held.has(name));
  if (added.length === 0) return;
  const all = await client.get<readonly Service[]>("/services", {
    query: { filters: filtersParam({ label: [defaultsLabel] }) },
  });
  const other = all.find(({ Spec }) => Spec.Labels?.[stackLabel] !== stack.name && added.includes(nameOf(Spec)))?.Spec;
  if (other)
    throw new CliError(
      `Conflict. The container name "/${nameOf(other)}" is already in use by service ${other.Name}. ` +
        "Nothing was changed. Set another container_name, or remove that key.",
    );
}

/** Lists what changes in services that have had Swarm's defaults so far. */
export async function confirmNewDefaults({ services }: StackChanges, call: ComposeCall<typeof upFlags>): Promise<void> {
  const { io } = call;
  const changing = services.filter(
    ({ present, action }) => present && action !== "keep" && defaultsOf([present]) === "swarm",
  );
  if (changing.length === 0) return;
  const lines = changing.flatMap(({ name, action, plan }) => {
    // The output of `up` often goes to a CI log.
    const Changes = plan.Changes.map((each) =>
      each.Field.endsWith(".Env") ? { ...each, Old: ["(old values)"], New: ["(new values)"] } : each,
    );
    return [
      `${action} service ${name}`,
      ...planLines({ ...plan, Changes }, paintFor(io))
        .filter(Boolean)
        .map((line) => `  ${line}`),
    ];
  });
  io.stdout.write(
    `These services change from Swarm's defaults to Compose's, which later deploys keep:\n${lines.join("\n")}\n`,
  );
  if ((await ask("Continue?", call)) === false)
    throw new CliError("Nothing was changed. To keep Swarm's defaults, use 'skep stack deploy'.");
}
