// Applies the Compose key `interface_name`. The key counts as unsupported where it cannot be applied, or where it would
// replace the tasks of an unchanged file.

import type { StackService } from "../../../compose/index.ts";
import { type Identity, type Node, withTemplate } from "../../../docker/index.ts";
import { interfaceNameOption } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { warn } from "../../io.ts";
import type { Snapshot } from "../decide/facts.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";

export async function withInterfaceNames(
  file: ReadStack,
  { members }: Snapshot,
  { client, io }: CommandContext,
): Promise<ReadStack> {
  const presentOf = ({ name }: StackService) => members.find((each) => objectName(each) === name)?.Spec;
  const isNeeded = file.services.some((each) => each.interfaces?.length && !presentOf(each));
  const obstacle = isNeeded && (await findObstacle(client));
  const ignored: string[] = [];
  const services = file.services.map((service) => {
    const { interfaces = [], spec } = service;
    if (interfaces.length === 0) return service;
    const present = presentOf(service);
    const isInEffect = present?.TaskTemplate.Networks?.some(({ DriverOpts }) => DriverOpts?.[interfaceNameOption]);
    const reason = present
      ? !isInEffect && `the service was created without it. Run 'skep compose -p ${file.name} down' first`
      : obstacle;
    if (reason) {
      ignored.push(...interfaces.map(({ origin }) => `${origin}: ignored: ${reason}`));
      return service;
    }
    const Networks = (spec.TaskTemplate.Networks ?? []).map((each) => {
      const { name } = interfaces.find(({ network }) => network === each.Target) ?? {};
      return name ? { ...each, DriverOpts: { ...each.DriverOpts, [interfaceNameOption]: name } } : each;
    });
    return { ...service, spec: withTemplate(spec, { Networks }) };
  });
  warn(ignored, io);
  return { ...file, services, unsupported: [...file.unsupported, ...ignored] };
}

async function findObstacle(client: Client): Promise<string | undefined> {
  const nodes = await client.get<readonly Node[]>("/nodes");
  if (nodes.some(({ Description }) => Number.parseInt(Description?.Engine?.EngineVersion ?? "", 10) < 28))
    return "it needs Docker Engine 28 on every node";
  const { Role, Grants } = await client.get<Identity>("/skep/v1/access/whoami");
  return Role === "deployer" && !Grants.includes("network-options") ? "it needs the grant network-options" : undefined;
}
