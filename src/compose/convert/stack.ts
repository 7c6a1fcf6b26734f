// Turns a merged Compose file into the objects of a swarm, in Docker's JSON.

import { TemplateChecker } from "../../model/index.ts";
import { commandLine, type Project } from "../load.ts";
import { mergedPlaceText, Warnings } from "../messages.ts";
import { normalize } from "../read/normalize.ts";
import { checkSources } from "../schema/project.ts";
import { child, entriesOf, mapping, withDefaults, withKeys } from "../tree.ts";
import { convertBuilds, type StackBuild } from "./build.ts";
import { withComposeDefaults, withNetworkDefaults } from "./defaults.ts";
import { stackServicesMax, startOrder } from "./dependencies.ts";
import { withGroups } from "./groups.ts";
import { linkedPathsOf } from "./linked-paths.ts";
import { projectDirectoriesOf, warnOfLocalData } from "./locality.ts";
import { convertUnusedVolumes, type StackVolume } from "./mounts.ts";
import { serviceNameOf } from "./names.ts";
import {
  aliasesOf,
  convertNetworks,
  interfacesOf,
  mustLeaveBridge,
  type StackNetwork,
  serviceNames,
} from "./networks.ts";
import { convertPayloads, omittedFilesOf, type StackPayload } from "./payloads.ts";
import type { TakenPorts } from "./ports.ts";
import { withPreStart } from "./pre-start.ts";
import { projectPathsOf, writtenPathsOf } from "./project-paths.ts";
import { convertPullPolicy } from "./pull-policy.ts";
import type { Defaults, Scope } from "./scope.ts";
import { convertService, platformOf, type StackService } from "./service.ts";
import { withSidecars } from "./sidecars.ts";
import { withLiteralBraces } from "./templates.ts";
import { unsupportedKeys } from "./unsupported.ts";
import { Value } from "./value.ts";

export interface Stack {
  readonly name: string;
  readonly defaults: Defaults;
  /** A message for each ignored key that changes how the application behaves. */
  readonly unsupported: readonly string[];
  /** They apply only where the engine uses SELinux. */
  readonly selinuxWarnings: readonly string[];
  readonly networks: readonly StackNetwork[];
  /** The names of the external volumes that services mount. */
  readonly externalVolumes: ReadonlySet<string>;
  /** Present with `--all-resources`. */
  readonly unusedVolumes?: readonly StackVolume[];
  readonly payloads: readonly StackPayload[];
  /** A service comes after its dependencies. */
  readonly services: readonly StackService[];
  /** Present if services on the engine's bridge have links: the stack with the networks in which those resolve. */
  readonly offBridge?: Pick<Stack, "networks" | "services" | "unsupported">;
  readonly builds: readonly StackBuild[];
  /** `/home/alice/shop/data` → `/data`, for each bind mount that another checkout would give another path. */
  readonly directories: ReadonlyMap<string, string>;
  /** `/home/alice/shop/conf` → `./conf`, for each bind mount whose files a deploy may send. */
  readonly projectPaths: ReadonlyMap<string, string>;
  /** `/home/alice/shop/data` → `db`, for each bind mount without `:ro`, also in the services of other profiles. */
  readonly writtenPaths: ReadonlyMap<string, string>;
  /** The `projectPaths` of all profiles. */
  readonly allProjectPaths: ReadonlyMap<string, string>;
  /** Sets of bind-mounted paths through which services exchange files. Each set must be on one node. */
  readonly linkedPaths: readonly (readonly string[])[];
}

/** Adds a warning for each key that the objects do not carry. @throws ComposeError */
export async function convertStack(
  project: Project,
  name: string,
  buildsAll = false,
  defaults: Defaults = "swarm",
): Promise<Stack> {
  // The engine's default bridge has no DNS and no routing mesh. Published ports always move its services to the stack's
  // network. For `links`, the file is converted both ways, and the deploy chooses.
  const forPorts = mustLeaveBridge(project.tree, "ports");
  const forLinks = !forPorts && defaults === "compose" && mustLeaveBridge(project.tree, "links");
  const stack = await convert(project, name, { buildsAll, defaults, leavesBridge: forPorts });
  if (!forLinks) return stack;
  const silent = { ...project, reading: { ...project.reading, warnings: new Warnings() } };
  return { ...stack, offBridge: await convert(silent, name, { buildsAll, defaults, leavesBridge: true }) };
}

async function convert(
  { tree, allServices, inactive, inactiveBuilds, withInputs, reading, allResources }: Project,
  name: string,
  { buildsAll, defaults, leavesBridge }: { buildsAll: boolean; defaults: Defaults; leavesBridge: boolean },
): Promise<Stack> {
  checkSources(tree);
  // A service may need the default network although its file does not say so.
  const withDefault = withDefaults(child(tree, "networks") ?? mapping(tree.place), { default: {} });
  const root = new Value(normalize(withKeys(tree, { networks: withDefault }), name), tree.place, reading.warnings);
  const scope: Scope = {
    name,
    defaults,
    root,
    reading,
    inactive,
    withInputs,
    used: new Set(),
    buildSecrets: new Set(),
    templates: new TemplateChecker(),
    fixedAddresses: new Map(),
    externalVolumes: new Set(),
    selinuxWarnings: new Warnings(),
    literals: new Set(),
  };
  const services = await convertServices(scope, leavesBridge);
  const withJobs = withSteps(services, scope);
  const builds = convertBuilds(services, inactiveBuilds, buildsAll, scope);
  if (allResources) for (const [key] of entriesOf(child(tree, "networks"))) scope.used.add(root.at("networks").at(key));
  const unusedVolumes = allResources ? convertUnusedVolumes(scope) : [];
  const networks = convertNetworks(scope);
  const payloads = [...(await convertPayloads("secret", scope)), ...(await convertPayloads("config", scope))];
  if (services.size + payloads.length + networks.length + unusedVolumes.length === 0) {
    root
      .at("services")
      .refuse(
        inactive.length > 0
          ? "every service has a profile. Choose one with --profile."
          : 'nothing to deploy. Add a service under "services".',
      );
  }
  // Compose does not create an unused volume either.
  root.at("volumes").ignoreRest("");
  warnOfLocalData(services, scope);
  const all = withJobs.map((service) => ({
    ...service,
    spec: withLiteralBraces(service.spec, scope),
  }));
  const fixedAddresses = [...scope.fixedAddresses.values()].map(({ ip }) => ip).sort();
  // Reading a key marks it as known, so that it gets no warning. Loading has applied the name, and the specification
  // gives the version no meaning.
  for (const key of ["name", "version"]) root.at(key);
  root.warnOfUnread();
  const layout = { projectPaths: projectPathsOf(scope, allServices), writtenPaths: writtenPathsOf(allServices) };
  return {
    name,
    networks: defaults === "compose" ? networks.map(withNetworkDefaults) : networks,
    externalVolumes: scope.externalVolumes,
    ...(allResources && { unusedVolumes }),
    payloads,
    services: withGroups(
      defaults === "compose" ? withComposeDefaults(all, fixedAddresses) : all,
      projectDirectoriesOf(scope),
      ({ key }, message) => root.at("services").at(key).warn(message),
    ),
    defaults,
    selinuxWarnings: scope.selinuxWarnings.all,
    unsupported: unsupportedKeys(root),
    builds,
    directories: projectDirectoriesOf(scope),
    projectPaths: projectPathsOf(scope, child(root.tree, "services")),
    writtenPaths: layout.writtenPaths,
    allProjectPaths: layout.projectPaths,
    linkedPaths: linkedPathsOf(allServices, layout),
  };
}

function withSteps(services: ReadonlyMap<string, StackService>, scope: Scope): readonly StackService[] {
  const names = new Set([...services.values()].map(({ name }) => name));
  const all = [...services].flatMap(([key, service]) => {
    const expanded = withPreStart(key, service, scope);
    const clash = expanded.find(({ name, precedes }) => precedes && names.has(name));
    const steps = scope.root.at("services").at(key).at("pre_start");
    return clash
      ? steps.refuse(`a pre_start step and a service are both named ${clash.name}. Rename the service.`)
      : expanded;
  });
  if (all.length > stackServicesMax)
    scope.root.at("services").refuse(`a stack can have at most ${stackServicesMax} services and steps`);
  return all;
}

async function convertServices(scope: Scope, leavesBridge: boolean): Promise<ReadonlyMap<string, StackService>> {
  const order = startOrder(scope);
  const names = serviceNames(scope);
  const awaited = [...order.values()].flat().filter(({ condition }) => condition === "service_completed_successfully");
  const jobs = new Set(awaited.map(({ service }) => service));
  const takenPorts: TakenPorts = new Map();
  const takenNames = new Set<string>();
  const services = new Map<string, StackService>();
  for (const [key, dependencies] of order) {
    const service = scope.root.at("services").at(key);
    if (child(service.tree, "provider") && !child(service.tree, "image")) {
      service.ignore("provider services are not supported. Create the resource before you deploy the stack");
      continue;
    }
    // The command has not read this service's env and label files. Accepting the keys keeps them from getting a
    // warning.
    if (scope.withInputs?.has(key) === false) for (const each of ["env_file", "label_file"]) service.at(each).accept();
    const name = serviceNameOf(key, scope);
    // A swarm ignores the case of names.
    if (takenNames.has(name.toLowerCase()))
      service.refuse(`another service is also named ${name}. Rename one of the two.`);
    takenNames.add(name.toLowerCase());
    const role = { names: [...(names.get(key) ?? [])], mustComplete: jobs.has(name), takenPorts, leavesBridge };
    services.set(key, {
      name,
      key,
      origin: mergedPlaceText(service.place),
      pullPolicy: convertPullPolicy(service),
      platform: platformOf(service),
      spec: await convertService(key, role, scope),
      dependencies,
      ...(scope.defaults === "compose" && {
        omittedFiles: omittedFilesOf(service, scope),
        interfaces: interfacesOf(service, scope),
      }),
      aliases: aliasesOf(key, role.names, scope),
      flagMounts: service
        .at("volumes")
        .items.flatMap((mount) => (mount.place.file === commandLine ? (mount.at("target").text ?? []) : [])),
    });
  }
  return withSidecars(services, names, scope);
}
