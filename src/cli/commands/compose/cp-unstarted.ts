// Reaches the files of a service that has no container, as after `create`. A one-off container stands in for it, and is
// removed without having started. So only the service's volumes and bind mounts keep what is written.

import { modelOf, mountsOf, type Service, stackLabel } from "../../../docker/index.ts";
import { hasOneSlot, isWithin } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { keyOf } from "../../deploy/decide/keys.ts";
import { loanFor, withLoan } from "../../deploy/loan.ts";
import { CliError } from "../../errors.ts";
import { RunSession } from "../service/run-session.ts";
import { ContainerFiles } from "./container-files.ts";

export async function withUnstartedContainer(
  { ID: serviceId, Spec }: Service,
  context: CommandContext,
  use: (files: ContainerFiles) => Promise<void>,
): Promise<void> {
  // The command never runs, so the image need not have it.
  const body = { Entrypoint: ["true"], ShareData: true, PrivateWrites: true };
  const loan = await loanFor(Spec.Labels?.[stackLabel] ?? "", [Spec], context);
  await withLoan(loan, context, async (lending) => {
    const { ID } = await lending.client.post<{ readonly ID: string }>(`/skep/v1/services/${serviceId}/run`, { body });
    const session = new RunSession({ path: `/skep/v1/runs/${ID}`, hasInput: false, hasTty: false }, context);
    await session.withContainer(() => use(new ContainerFiles(ID, context)));
  });
}

/** Refuses a path whose files the service's own container would not get. */
export function requireMounted({ Spec }: Service, path: string): void {
  const [mount] = mountsOf(Spec)
    .filter(({ Target = "" }) => isWithin(path, Target))
    .sort((a, b) => (b.Target?.length ?? 0) - (a.Target?.length ?? 0));
  const subject = `service "${keyOf(Spec)}" has no container yet`;
  if (!hasOneSlot(modelOf(Spec)))
    throw new CliError(
      `${subject}, and its replicas may get different nodes. Start it first, or use 'skep compose -p ${Spec.Labels?.[stackLabel]} run'`,
    );
  if (!mount?.Source || (mount.Type !== "volume" && mount.Type !== "bind"))
    throw new CliError(
      `${subject}, so only its named volumes and bind mounts can be written. Start it first, or mount the file`,
    );
}
