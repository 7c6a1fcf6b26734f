// Sends one service of a stack to the daemon.

import {
  type Service,
  type ServiceCreateResponse,
  type ServiceUpdateResponse,
  stackLabel,
} from "../../../docker/index.ts";
import { lostProtectionPhrase, traefikHintPhrase, traefikLossPhrase } from "../../../model/index.ts";
import type { Client, Query } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { hasCode } from "../../errors.ts";
import { stackPath } from "../../releases/path.ts";
import { recreates } from "../decide/draft.ts";
import { type ServiceOperation } from "../decide/operations.ts";
import { wholeSpecPrefix, withClientLabel } from "../decide/specs.ts";
import { withErrorOrigin } from "../origin.ts";

/**
 * Returns the id of the service. `said`: the warnings that the deploy has printed. A new service is
 * created together with the removal of the service with the id `replaces`.
 */
export async function sendService(
  change: ServiceOperation,
  { client, io }: CommandContext,
  said: readonly string[],
  replaces?: string,
): Promise<string> {
  const { action, name, present, spec, auth } = change;
  const headers = auth === undefined ? {} : { "X-Registry-Auth": auth };
  const request = {
    body: withClientLabel(spec),
    headers,
    query: {
      ...(replaces && { replaces }),
      ...(change.goal === "stopped" && { stopped: true }),
      ...(change.renewsVolumes ? { renewVolumes: true } : isRestart(change) && { restart: true }),
    },
  };
  // Only the plan knows the services that the deploy has not sent yet, and one of them may be a Traefik proxy. So the
  // daemon's hint that nothing reads the Traefik labels is premature unless the plan has it too.
  const isEarly = (text: string): boolean => text.startsWith(traefikHintPhrase) && !change.plan.Warnings.includes(text);
  const planned = (phrase: string) => change.plan.Warnings.filter((text) => text.startsWith(phrase));
  // The plan and the daemon may word the warning about a lost access restriction differently. One of them is enough.
  const isSaid = (text: string): boolean =>
    said.includes(text) ||
    (text.startsWith(lostProtectionPhrase) && planned(lostProtectionPhrase).some((each) => said.includes(each)));
  const warn = ({ Warnings }: Partial<ServiceUpdateResponse>): void => {
    for (const text of new Set([...planned(traefikLossPhrase), ...(Warnings ?? [])]))
      if (!isSaid(text) && !isEarly(text)) io.stderr.write(`${text}\n`);
  };
  // "keep": the spec is unchanged. A goal other than "running" means that the deploy does not start the service.
  if (present && change.goal !== "running" && action === "keep") return present.ID;
  if (present?.Stopped && action === "keep") {
    // An update would run a completed job again.
    io.stdout.write(`Starting service ${name}\n`);
    await client.post(stackPath(present.Spec.Labels?.[stackLabel] ?? "", "start"), { body: { Services: [name] } });
    return present.ID;
  }
  // Containers that `docker stop` has stopped are started again, unless the update replaces them anyway.
  const keepsTasks = action === "keep" || !change.plan.Rollout;
  if (present && change.hasStoppedContainers && change.goal === "running" && keepsTasks) {
    io.stdout.write(`Starting service ${name}\n`);
    await client.post(`/skep/v1/services/${present.ID}/signal`, { query: { action: "start" } });
  }
  if (present && action === "keep") {
    const isUnchecked = change.unchecked !== undefined || change.isTagUnchecked;
    const doubt = change.hasConflict ? "lacks some project files" : isUnchecked && "its image was not checked";
    io.stdout.write(`Service ${name} ${doubt ? `is unchanged, and ${doubt}` : "is up to date"}\n`);
    await acceptRollback(present, client);
    return present.ID;
  }
  if (present && action === "update") {
    io.stdout.write(`Updating service ${name} (id: ${present.ID})\n`);
    warn(await withErrorOrigin(change, updateService(present.ID, request, client, change.isScaledManually)));
    return present.ID;
  }
  // The action is "replace": an update cannot make this change, such as from a service to a job.
  if (present) {
    io.stdout.write(`Removing service ${name}\n`);
    await client.delete(`/services/${present.ID}`);
  }
  io.stdout.write(`Creating service ${name}\n`);
  const answer = await withErrorOrigin(
    change,
    client.post<ServiceCreateResponse>(`${wholeSpecPrefix}/services/create`, request),
  );
  warn(answer);
  return answer.ID;
}

/** Whether the update forces new tasks that may keep their containers, unlike those of `--force-recreate`. */
function isRestart({ spec, present, causes }: ServiceOperation): boolean {
  const isForced = present !== undefined && present.Spec.TaskTemplate.ForceUpdate !== spec.TaskTemplate.ForceUpdate;
  return isForced && !recreates(causes);
}

/**
 * Ends the problem of a rolled back update, because the file now asks for the spec that runs. An update to the same spec
 * does that, and replaces no task.
 */
async function acceptRollback({ ID, Spec, Version, UpdateStatus }: Service, client: Client): Promise<void> {
  if (UpdateStatus?.State !== "rollback_completed") return;
  const request = { body: Spec, query: { version: Version.Index, manualScale: true } };
  await client.post(`${wholeSpecPrefix}/services/${ID}/update`, request).catch((error: unknown) => {
    // Somebody has changed the service meanwhile.
    if (!hasCode(error, "stale-version")) throw error;
  });
}

/** A running update changes the version of its service. */
const updateTries = 5;

export async function updateService(
  id: string,
  request: { readonly body: object; readonly query?: Query },
  client: Client,
  manualScale = false,
): Promise<ServiceUpdateResponse> {
  for (let attempt = 1; ; attempt++) {
    const { Version } = await client.get<Service>(`/services/${id}`);
    try {
      return await client.post(`${wholeSpecPrefix}/services/${id}/update`, {
        ...request,
        query: { ...request.query, version: Version.Index, ...(manualScale && { manualScale }) },
      });
    } catch (error) {
      if (!hasCode(error, "stale-version") || attempt === updateTries) throw error;
    }
  }
}
