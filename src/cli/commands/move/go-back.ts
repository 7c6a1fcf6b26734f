// The steps of `skep move back`: list what stays behind, ask, and return the groups.
import { plural } from "../../../base/index.js";
import { isParked, type Network, type Service } from "../../../docker/index.js";
import { filtersParam } from "../../client.js";
import { CliError } from "../../errors.js";
import { mapAtMost } from "../../parallel.js";
import type { World } from "../../world.js";
import { backFindings } from "./back-findings.js";
import { swarmInfo } from "./connect.js";
import type { MoveHosts } from "./hosts.js";
import { type GroupRecord, type Journal, JournalWriter, readJournal } from "./journal.js";
import type { Finding } from "./plan.js";
import { findingLines } from "./plan-text.js";
import type { RunFlags } from "./run-flags.js";
import { removeReader } from "./secret-reader.js";
import {
  findMove,
  isUnderway,
  parkAgain,
  requireConsent,
  revivedIn,
  runTrips,
  selectGroups,
  type Trip,
} from "./session.js";
import { withSkepHomes } from "./switch/homes.js";
import { callsAtOnce, Move } from "./switch/move.js";

export async function goBack(hosts: MoveHosts, names: readonly string[], flags: RunFlags, world: World): Promise<void> {
  const { engine, skep } = hosts.first;
  const [begun, docker] = await Promise.all([findMove(hosts), swarmInfo(engine)]);
  const before = begun?.journal;
  if (!docker.ControlAvailable || (before && docker.Cluster?.ID !== before.swarm.dockerId))
    throw new CliError("this host is not a manager of the Docker swarm that was moved, so no service can go back");
  if (before === undefined) {
    const parked = (await engine.get<Service[]>("/services")).filter(({ Spec }) => isParked(Spec));
    if (parked.length > 0)
      throw new CliError(
        `Docker has ${plural(parked.length, "parked service")}, but no Skep manager with their journal answers here: start Skep, or name another manager`,
      );
    return void world.stdout.write("No group has moved.\n");
  }
  const chosen = selectGroups(before.groups, names).filter(({ state }) => state !== "docker");
  const findings = await findingsFor(chosen, before, hosts);
  world.stdout.write(findingLines(findings));
  if (findings.some(({ level }) => level === "blocks"))
    throw new CliError("The way back is blocked. Nothing was changed.");
  const settled = chosen.filter((group) => !isUnderway(group));
  if (settled.length > 0) await requireConsent(`Return ${plural(chosen.length, "group")} to Docker?`, flags, world);
  const writer = await JournalWriter.takeOver(skep, "back");
  const journal = (await readJournal(skep)) ?? before;
  const move = new Move(journal.swarm, { hosts, skep, world, journal: writer });
  // A group that a killed command has left on its way may be down, so it goes back, too.
  const trips = journal.groups
    .filter((group) => isUnderway(group) || (group.state === "skep" && chosen.some(({ name }) => name === group.name)))
    .map((group): Trip => ({ group, direction: "back" }));
  const services = new Map((await engine.get<Service[]>("/services")).map((service) => [service.ID, service]));
  await parkAgain(revivedIn(journal.groups, services), move);
  await removeReader(hosts);
  if (trips.length > 0 || journal.groups.some(({ state }) => state === "docker")) await move.restoreNodes();
  if (!(await runTrips(trips, move, async () => undefined, flags)))
    throw new CliError("Not all groups are back. See skep move status, and run skep move back again.");
  const left = journal.groups.filter((group) => group.state === "skep" && !trips.some((trip) => trip.group === group));
  world.stdout.write(
    left.length === 0
      ? "Docker's swarm runs all services. Deploy to Docker from now on. Move again: skep move start.\n"
      : `Skep still has ${plural(left.length, "group")}. Deploy the others to Docker from now on.\n`,
  );
}

async function findingsFor(
  groups: readonly GroupRecord[],
  journal: Journal,
  hosts: MoveHosts,
): Promise<readonly Finding[]> {
  if (groups.length === 0) return [];
  const { engine, skep } = hosts.first;
  const [inDocker, inSkep, networks] = await Promise.all([
    engine.get<Service[]>("/services"),
    skep.get<Service[]>("/services"),
    skep.get<Network[]>("/networks"),
  ]);
  const services = groups.flatMap((group) => group.services);
  await mapAtMost(services, callsAtOnce, (service) => withSkepHomes({ skep, swarm: journal.swarm }, service));
  const present = new Set(inSkep.map(({ Spec }) => Spec.Name));
  const removed = services.filter(({ name, single }) => single && !present.has(name));
  // Skep's API has forgotten a removed service, while its containers may still be stopping.
  const stopping = await mapAtMost(removed.length > 0 ? journal.swarm.nodes : [], callsAtOnce, async (node) => {
    const host = await hosts.of({ ...node, id: node.dockerId });
    const query = { filters: filtersParam({ label: [serviceNameLabel] }) };
    const running = await host.engine.get<{ Labels: Record<string, string> }[]>("/containers/json", { query });
    return removed
      .filter(({ id, name }) =>
        running.some(({ Labels }) => Labels[serviceNameLabel] === name && Labels[serviceIdLabel] !== id),
      )
      .map(
        ({ name }): Finding => ({
          level: "blocks",
          text: `${name} is still stopping on ${node.hostname}: wait for it`,
        }),
      );
  });
  const dockerNetworks = await engine.get<Network[]>("/networks");
  return [
    ...backFindings(groups, journal, { inDocker, inSkep, networks: [...networks, ...dockerNetworks] }),
    ...stopping.flat(),
  ];
}

const serviceNameLabel = "com.docker.swarm.service.name";
const serviceIdLabel = "com.docker.swarm.service.id";
