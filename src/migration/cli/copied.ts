// `skep move start` on a cluster that `move copy` has filled: starts the services that wait for their volumes.

import { listSome, plural } from "../../base/index.ts";
import { CliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { retryDuringOutage } from "../../cli/progress/wait.ts";
import { type Service, stackLabel } from "../../docker/index.ts";
import { type MigrationStatus, type MigrationSwitch } from "../docker/index.ts";
import type { MigrationHosts } from "./hosts.ts";
import { shown } from "./plan-text.ts";
import { pollUntil } from "./poll.ts";
import { type RunFlags, timeoutMsOf } from "./run-flags.ts";
import { requireConsent } from "./session.ts";

/** `names` are stacks or services. The old swarm is on other hosts, so this command neither stops nor restores it. */
export async function startCopied(
  { Services }: MigrationStatus,
  run: {
    readonly hosts: MigrationHosts;
    readonly names: readonly string[];
    readonly flags: RunFlags;
    readonly io: Io;
  },
): Promise<number> {
  const { names, flags, io } = run;
  const { skep } = run.hosts.first;
  const stacks = new Map(
    (await skep.get<Service[]>("/services")).map(({ ID, Spec }) => [ID, Spec.Labels?.[stackLabel]]),
  );
  const isNamed = (name: string, { ID, Name }: MigrationStatus["Services"][number]) =>
    name === Name || name === stacks.get(ID);
  const unknown = names.find((name) => !Services.some((service) => isNamed(name, service)));
  if (unknown !== undefined) throw new CliError(shown(`no such stack or service: ${unknown}`));
  const chosen = Services.filter((service) => names.length === 0 || names.some((name) => isNamed(name, service)));
  // A copied service is created `Held`, with its ports closed: its containers exist, but do not start.
  const staged = chosen.filter(({ Held, Ports }) => Held || Ports !== "open");
  if (staged.length > 0) {
    io.stdout.write(
      `${shown(
        listSome(
          staged.map(({ Name }) => Name),
          20,
        ),
      )}\nStop these in the old swarm and copy their volumes first.\n`,
    );
    await requireConsent(`Start ${plural(staged.length, "service")}?`, flags, io);
    const body: MigrationSwitch = { Services: staged.map(({ ID }) => ({ ID, Held: false, Ports: "open" })) };
    await skep.post("/skep/v1/move/switch", { body });
  }
  const ids = new Set(chosen.map(({ ID }) => ID));
  const lateNames = async (): Promise<readonly string[]> => {
    const now = await retryDuringOutage(() => skep.get<MigrationStatus>("/skep/v1/move"), io);
    return now.Services.filter(({ ID, Running, Desired }) => ids.has(ID) && Running < Desired).map(({ Name }) => Name);
  };
  const late = await pollUntil(lateNames, (names) => names.length === 0, { io, timeoutMs: timeoutMsOf(flags) });
  if (late.length > 0) throw new CliError(shown(`${listSome(late, 5)} did not start: run skep service explain`));
  const isAll = Services.every(({ ID, Held }) => !Held || ids.has(ID));
  io.stdout.write(
    `Skep runs ${plural(chosen.length, "service")}.${isAll ? " To complete the migration, run 'skep move finish'." : ""}\n`,
  );
  return 0;
}
