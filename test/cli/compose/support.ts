// A Compose project named shop on a cluster in memory.
import { expect } from "vitest";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { SimCluster, type SimClusterOptions } from "../../simulator/cluster/index.ts";
import { type CommandOptions, commandLineOf, transportOf } from "../support/cluster.ts";
import { answer } from "../support/io.ts";

export const startProject = (...lines: readonly string[]) => startProjectOn({}, ...lines);

export async function startProjectOn(options: SimClusterOptions, ...lines: readonly string[]) {
  const cluster = await SimCluster.start({ hosts: 2, areManagersHosts: true, isSilent: true, ...options });
  /** `build`: the one that the registry has under every tag. */
  const state = { build: "1", lines };
  const registry = () => answer(200, { Descriptor: { digest: `sha256:${state.build.repeat(64)}` } });
  const userOf =
    (run: ReturnType<typeof commandLineOf>) =>
    (line: string, options: CommandOptions = {}) => {
      const files = { "compose.yaml": `name: shop\nservices:\n  ${state.lines.join("\n  ")}\nvolumes: {data: {}}` };
      return run(line, /^(compose(?! -p| ls)|stack deploy)/.test(line) ? { files, ...options } : options);
    };
  const skep = userOf(commandLineOf(cluster, { registry }));
  const rowOf = (key: string) => [...cluster.store.table("service").by("name", `shop_${key}`)][0];
  const userWith = async (role: AccessRole, stack: string) => {
    const { control } = cluster.leading ?? expect.unreachable();
    const rights = { role, stacks: [stack], grants: [] };
    const request = { name: stack, rights, validMs: 1e9, publicKey: stack, serverNames: [] };
    const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
    const caller = { kind: "remote", address: "10.0.0.9", name: stack, credentialId: credential.id } as const;
    const transport = transportOf(cluster, false, caller);
    const runSpec = async (Spec: object, Container?: object) => {
      const call = {
        method: "POST",
        path: "/skep/v1/services/shop_db/run-spec",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify({ Cmd: ["sh"], Spec, Container }),
      };
      return (await cluster.do(transport({ kind: "unix", path: "" }, call))).status;
    };
    return Object.assign(userOf(commandLineOf(cluster, { registry, caller })), { runSpec });
  };
  return {
    cluster,
    state,
    skep,
    /** Runs commands of `skep compose` that must succeed, and returns the output of the last. */
    ok: async (...commands: readonly string[]) => {
      let last = "";
      for (const command of commands) {
        const { exit, out, err } = await skep(`compose ${command}`);
        expect(exit, `${command}\n${out}${err}`).toBe(0);
        last = out;
      }
      return last;
    },
    services: () => [...cluster.store.table("service").all()].map(({ name }) => name.replace("shop_", "")).sort(),
    tasks: (key: string) => cluster.running(`shop_${key}`).map(({ taskId }) => taskId),
    allTasks: (key: string) => [...cluster.store.table("task").by("service", rowOf(key)?.id ?? "")].map(({ id }) => id),
    buildOf: (key: string) => cluster.running(`shop_${key}`)[0]?.image.at(-1),
    deployerOf: (stack: string) => userWith(AccessRole.DEPLOYER, stack),
    viewerOf: (stack: string) => userWith(AccessRole.VIEWER, stack),
  };
}
