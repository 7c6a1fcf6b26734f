// Uses the swarm of 0.2: three managers and three workers, killed at rest. It has services of every mode, overlay
// networks, addresses, ports, versions of secrets and configs, and logins.
import { checkChanges, checkWorkGoesOn, join, servicesOf } from "../c909d5f/lib.mjs";
import { check, finish, manifestOf, opened } from "../lib/checks.mjs";
import { allBytes, until } from "../lib/hosts.mjs";
import { read } from "../lib/state.mjs";
import { otherSecrets } from "../lib/swarm-checks.mjs";

const names = ["m1", "m2", "m3", "w1", "w2", "r1"];
const contents = { password: "third", bytes: allBytes, pile_token: "second", late: "second" };
const { state: plain, tokenOfOldRoot } = manifestOf("plain");

const openedAt = performance.now();
await opened(1, "plain.tar.gz", names, async (hosts) => {
  const list = () => servicesOf(hosts);
  await checkWorkGoesOn(hosts, plain, names, { web: 3, agent: 2, private: 1, vault: 1, media: 1, stuck: 0 });
  await check("secrets have their content, and so have their previous versions", async () => {
    const found = await otherSecrets(hosts, contents);
    for (const name of ["password", "late"]) await hosts.ask("m2", "POST", `/skep/v1/secrets/${name}/rollback`);
    return [...found, ...(await otherSecrets(hosts, { password: "second", late: "first" }))];
  });
  await check("no subnet, VXLAN id, address or port is given twice, and a network in use stays", async () => {
    await hosts.ask("m1", "POST", "/v1.47/networks/create", { Name: "fresh", Driver: "overlay" });
    const create = (Name, port) =>
      hosts.call("m1", "POST", "/v1.47/services/create", {
        Name,
        TaskTemplate: { ContainerSpec: { Image: "x:1" }, Networks: [{ Target: "app" }, { Target: "back" }] },
        EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: port }] },
      });
    await create("newcomer", 0);
    await until("it has addresses", 60_000, async () => (await list()).newcomer.Endpoint.VirtualIPs?.length === 3);
    const { networks, services } = await read(hosts, "m1");
    const twice = (values) =>
      values
        .filter((value, at) => value !== undefined && values.indexOf(value) !== at)
        .map((value) => `${value} is given twice`);
    const endpoints = Object.values(services).map(({ Endpoint }) => Endpoint);
    const ofTasks = Object.values(plain.tasks)
      .filter(({ Status }) => Status.State === "running")
      .flatMap(({ Addresses = [] }) => Addresses.flatMap((each) => each.Addresses ?? []));
    return [
      ...twice(Object.values(networks).map(({ IPAM }) => IPAM.Config?.[0]?.Subnet)),
      ...twice(
        Object.values(networks).map(({ Options }) => Options?.["com.docker.network.driver.overlay.vxlanid_list"]),
      ),
      ...twice(endpoints.flatMap(({ VirtualIPs = [] }) => VirtualIPs.map(({ Addr }) => Addr))),
      ...twice(
        endpoints.flatMap(({ Ports = [] }) =>
          Ports.map(({ PublishedPort, Protocol }) => `${PublishedPort}/${Protocol}`),
        ),
      ),
      // The tasks of r1 end here, because an embedded engine has no overlay networks. Their addresses rest for 30 s.
      ...(performance.now() - openedAt < 30_000
        ? twice([...ofTasks, ...services.newcomer.Endpoint.VirtualIPs.map(({ Addr }) => Addr)])
        : []),
      ...((await create("rival", 8080)).status < 400 ? ["port 8080 was given again"] : []),
      ...((await hosts.call("m1", "DELETE", "/v1.47/networks/back")).status < 400
        ? ["a network in use was removed"]
        : []),
    ];
  });
  await check("the stack is listed, and the token of the old root is refused", async () => {
    const listed = await hosts.skep("m1", "stack", "ls", "--format", "{{.Name}} {{.Services}}");
    await hosts.start("x1");
    const { status } = await join(hosts, names, tokenOfOldRoot);
    return [...(listed === "pile 2" ? [] : [`stack ls: ${listed}`]), ...(status < 400 ? ["the old token joined"] : [])];
  });
  await checkChanges(hosts, plain, names);
});

finish();
