// What a user can see of the swarm between two commands.
import type { Payload, Service } from "../../../src/docker/index.js";
import type { Container, Swarm } from "../support/project-swarm.js";

/** What the Compose file decides. */
export interface Settings {
  readonly tag: string;
  readonly value: string | undefined;
  readonly volume: string | undefined;
  readonly config: string | undefined;
  readonly port: string | undefined;
  readonly allow: string | undefined;
}

export interface SeenService {
  readonly settings: Settings;
  /** With its digest. */
  readonly image: string;
  readonly isStopped: boolean;
  readonly containers: readonly Container[];
  /** The version of the project files that its container sees. */
  readonly files: string | undefined;
  /** Its virtual IP in the network that the projects share. */
  readonly address: string | undefined;
  /** Parts of the spec that the model does not predict, and that are a reason for a new container or release. */
  readonly rest: string;
}

export type Services = Readonly<Record<string, SeenService>>;

export interface Seen {
  /** By full name. */
  readonly services: Services;
  readonly volumes: readonly string[];
  readonly networks: readonly string[];
}

export async function observe(swarm: Swarm): Promise<Seen> {
  const lines = async (line: string) => (await swarm.ok(line)).out.split("\n").filter(Boolean).sort();
  const inspect = async <T>(kind: string, ids: readonly string[]): Promise<readonly T[]> =>
    ids.length === 0 ? [] : JSON.parse((await swarm.ok(`${kind} inspect ${ids.join(" ")}`)).out);
  const networks = await lines("network ls --no-trunc --format {{.Name}}={{.ID}}");
  const proxy = networks.find((line) => line.startsWith("proxy="))?.split("=")[1];
  // `run` may leave a service without replicas.
  const services = (await inspect<Service>("service", await lines("service ls -q"))).filter(
    ({ Spec }) => Spec.Mode.Replicated?.Replicas !== 0,
  );
  const configs = await inspect<Payload>(
    "config",
    services.flatMap((each) => configIdOf(each) ?? []),
  );
  const running = swarm.running();
  const see = (service: Service): [string, SeenService] => {
    const { Spec, Stopped, Endpoint } = service;
    const { Image = "", Env, Mounts } = Spec.TaskTemplate.ContainerSpec ?? {};
    const containers = running.filter((each) => each.service === Spec.Name);
    const data = configs.find(({ ID }) => ID === configIdOf(service))?.Spec.Data;
    const ports = Spec.EndpointSpec?.Ports?.map(({ HostIP, PublishedPort }) => [HostIP ?? [], PublishedPort].flat());
    const settings = {
      tag: Image.split("@")[0] ?? "",
      value: valueIn(Env ?? []),
      volume: Mounts?.find(({ Type }) => Type === "volume")?.Source,
      config: data && atob(data),
      port: ports?.map((parts) => parts.join(":")).join() || undefined,
      allow: Spec.Labels?.["skep.http.allow"],
    };

    return [
      Spec.Name ?? "",
      {
        settings,
        image: Image,
        isStopped: Stopped === true,
        containers,
        files: containers[0] && filesIn(containers[0]),
        address: Endpoint.VirtualIPs?.find(({ NetworkID }) => NetworkID === proxy)?.Addr,
        rest: JSON.stringify([Spec.Labels?.["skep.stack.defaults"], Mounts]).replaceAll(swarm.root, ""),
      },
    ];
  };
  return { services: Object.fromEntries(services.map(see)), volumes: swarm.volumes(), networks };
}

export const valueIn = (env: readonly string[]) => env.find((line) => line.startsWith("V="))?.slice(2);
const filesIn = ({ files }: Container) => files["/app"] ?? files["/conf"];
const configIdOf = ({ Spec }: Service) => Spec.TaskTemplate.ContainerSpec?.Configs?.[0]?.ConfigID;
