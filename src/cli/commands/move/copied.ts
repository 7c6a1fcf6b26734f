// `skep move start` on a cluster that `move copy` has filled: starts the services that wait for their volumes.
import { listSome, plural } from "../../../base/index.js";
import { type MoveIn, type MoveSwitch, type Service, stackLabel } from "../../../docker/index.js";
import { CliError } from "../../errors.js";
import { pollMs, retryDuringOutage } from "../../progress/wait.js";
import type { World } from "../../world.js";
import type { MoveHosts } from "./hosts.js";
import { shown } from "./plan-text.js";
import { type RunFlags, timeoutMsOf } from "./run-flags.js";
import { requireConsent } from "./session.js";

/** `names` are stacks or services. The old swarm is on other hosts, so this command neither stops nor restores it. */
export async function startCopied(
  { Services }: MoveIn,
  run: {
    readonly hosts: MoveHosts;
    readonly names: readonly string[];
    readonly flags: RunFlags;
    readonly world: World;
  },
): Promise<number> {
  const { names, flags, world } = run;
  const { skep } = run.hosts.first;
  const stacks = new Map(
    (await skep.get<Service[]>("/services")).map(({ ID, Spec }) => [ID, Spec.Labels?.[stackLabel]]),
  );
  const isNamed = (name: string, { ID, Name }: MoveIn["Services"][number]) => name === Name || name === stacks.get(ID);
  const unknown = names.find((name) => !Services.some((service) => isNamed(name, service)));
  if (unknown !== undefined) throw new CliError(shown(`no such stack or service: ${unknown}`));
  const chosen = Services.filter((service) => names.length === 0 || names.some((name) => isNamed(name, service)));
  const held = chosen.filter(({ Held, Ports }) => Held || Ports !== "open");
  if (held.length > 0) {
    world.stdout.write(
      `${shown(
        listSome(
          held.map(({ Name }) => Name),
          20,
        ),
      )}\nStop these in the old swarm and copy their volumes first.\n`,
    );
    await requireConsent(`Start ${plural(held.length, "service")}?`, flags, world);
    const body: MoveSwitch = { Services: held.map(({ ID }) => ({ ID, Held: false, Ports: "open" })) };
    await skep.post("/skep/v1/move/switch", { body });
  }
  const ids = new Set(chosen.map(({ ID }) => ID));
  for (const endMs = world.monotonic() + timeoutMsOf(flags); ; await world.sleep(pollMs)) {
    const now = await retryDuringOutage(() => skep.get<MoveIn>("/skep/v1/move"), world);
    const late = now.Services.filter(({ ID, Running, Desired }) => ids.has(ID) && Running < Desired);
    if (late.length === 0) break;
    if (world.monotonic() > endMs)
      throw new CliError(
        shown(
          `${listSome(
            late.map(({ Name }) => Name),
            5,
          )} did not start: run skep service explain`,
        ),
      );
  }
  const isAll = Services.every(({ ID, Held }) => !Held || ids.has(ID));
  world.stdout.write(
    `Skep runs ${plural(chosen.length, "service")}.${isAll ? " End the move: skep move finish." : ""}\n`,
  );
  return 0;
}
