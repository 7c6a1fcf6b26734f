// Compares skep with recordings of docker 28.2.2: it must make the same calls to an engine, and print the same.

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { skepFlags } from "../../src/cli/commands/service/container-fields.ts";
import { rollbackFlags } from "../../src/cli/commands/service/fail-on-rollback.ts";
import { accessCreateFlags, accessUpdateFlags } from "../../src/cli/commands/service/host-access.ts";
import { logFlags } from "../../src/cli/commands/service/shared-flags.ts";
import { swapFlags } from "../../src/cli/commands/service/swap.ts";
import { acmeFlags } from "../../src/cli/commands/swarm/acme.ts";
import { specFlags } from "../../src/cli/commands/swarm/spec.ts";
import { operationFlags } from "../../src/cli/commands/swarm/update.ts";
import type { FlagTable } from "../../src/cli/flags/flag.ts";
import { labelFlags } from "../../src/cli/flags/labels.ts";
import { runCli } from "../../src/cli/index.ts";
import { provisionFlags } from "../../src/cli/machines/install.ts";
import { answer, daemon, fakeIo } from "./support/io.ts";
import { asSkep, recordings, replay } from "./support/replay.ts";

/** Skep's default heartbeat is shorter, and its help says so. */
function withOwnHeartbeat(help: string): string {
  return help.replace(/(--dispatcher-heartbeat [^-]*\(default\s+)5s/, "$11s");
}

/** Docker has no such flags. */
function withoutDataPolicy(help: string): string {
  return help.replace(
    / +--(acme-[a-z]+|acme-dns-domain|acme-dns-secret|acme-dns-wait|acme-eab-secret|data-policy|disk-limit|early-warnings|log-retention|monitor-secret|notify-secret|proxy-protocol|pull-backoff|rebalance|site-connections|traffic-encryption|trusted-proxy) .*\n( {7,}.*\n)*/g,
    "",
  );
}

describe("skep sends the same requests and prints the same output as docker", () => {
  it.each(recordings())("%s", async (_, recording) => {
    const { transport, missing } = replay(recording.exchanges);
    const io = fakeIo({
      transport,
      nowMs: Date.parse(recording.now),
      ...(recording.env === undefined ? {} : { env: recording.env }),
      ...(recording.stdin === undefined ? {} : { stdin: recording.stdin }),
    });
    const exit = await runCli(recording.args, io);
    expect({ exit, out: withoutDataPolicy(io.out()), err: io.err() }).toEqual({
      exit: recording.exit,
      out: withOwnHeartbeat(asSkep(recording.stdout)),
      err: asSkep(recording.stderr),
    });
    expect(missing()).toEqual([]);
  });

  it("recordings exist", () => {
    expect(recordings().length).toBeGreaterThan(40);
  });
});

type FlagRow = readonly [flags: string, value: string, exit: number, error: string, calls: readonly string[]];

const recordedRows = JSON.parse(
  readFileSync(new URL("./fixtures/service-create-flags.json", import.meta.url), "utf8"),
) as readonly FlagRow[];
/** Unlike docker, skep publishes a port on one address. host-access.test.ts has these cases. */
const rows = recordedRows.filter(([, , , error]) => !error.endsWith("hostip is not supported"));

describe("service create accepts and refuses the same input as docker, with the same messages", () => {
  it.each(rows.map((row) => [`${row[0]} ${JSON.stringify(row[1])}`, row] as const))("%s", async (_, row) => {
    const [flags, value, exit, error, calls] = row;
    const seen: string[] = [];
    const io = fakeIo({
      transport: daemon(({ method, path, body }, bare) => {
        seen.push(`${method} ${path} ${body ?? ""}`.trimEnd());
        return stubListResponse(bare);
      }),
    });
    const given = value === "" && flags.includes("=") ? flags.split(" ") : [...flags.split(" "), value];
    const code = await runCli(["service", "create", "-d", "--no-resolve-image", ...given, "img"], io);
    expect({ code, error: io.err().split("\n\nUsage:")[0]?.trim() }).toEqual({ code: exit, error });
    expect(seen).toEqual(calls);
  });
});

/** Answers as if every requested network, secret and config existed. */
function stubListResponse(path: string) {
  const named = JSON.parse(new URL(path, "http://daemon").searchParams.get("filters") ?? "{}") as {
    readonly name?: Readonly<Record<string, boolean>>;
  };
  const items = (prefix: string) =>
    Object.keys(named.name ?? {}).map((Name) => ({ ID: prefix + Name, Spec: { Name } }));
  if (path === "/services/create") return answer(201, { ID: "id", Warnings: null });
  if (path.startsWith("/networks/")) return answer(200, { Id: `netid${(path.split(/[/?]/)[2] ?? "").length}` });
  if (path.startsWith("/secrets")) return answer(200, items("sid-"));
  if (path.startsWith("/configs")) return answer(200, items("cid-"));
  return answer(404, { message: "page not found" });
}

const pages = JSON.parse(readFileSync(new URL("./fixtures/help.json", import.meta.url), "utf8")) as Record<
  string,
  string
>;

describe("help pages match docker's", () => {
  it.each(Object.entries(pages))("%s", async (command, page) => {
    const io = fakeIo({ transport: daemon(() => answer(404, {})) });
    expect(await runCli([...command.split(" "), "--help"], io)).toBe(0);
    const theirs = withOwnHeartbeat(page).replaceAll("docker", "skep").replaceAll("docs.skep.com", "docs.docker.com");
    const own = ours[command] ?? [];
    const shown = withoutNewFlags(withoutExamples(io.out()));
    if (own.length === 0) expect(shown).toBe(theirs);
    // Skep's own line may be the longest, and then it moves the columns of all lines.
    else expect(own.reduce(without, flat(shown))).toBe(flat(theirs));
  });
});

const linesOf = (flags: FlagTable): string[] =>
  Object.entries(flags).map(([name, { type, usage }]) => flat(`--${name} ${type.label} ${usage}`));

/** Lines of the help for features that `skep` has and docker lacks. */
const ours: Readonly<Record<string, readonly string[]>> = {
  swarm: ["upgrade Upgrade Skep on all nodes, one at a time"],
  node: [
    "add Check hosts, install Skep on them and join them to the swarm",
    "stats Show resource usage per node, or per task on the given nodes",
  ],
  "node update": [
    "--allow list Allow tasks on the node to use these kinds of host access (privileged, devices, gpus, security-opt, pid, ipc, all)",
    "--disallow list Revoke these kinds of host access, and stop the tasks that use them",
    "--move-directories Let the drain also move the directories of bind mounts, and rename their old copies",
    "--plan Show what would happen to tasks and data, without doing it",
    "--wait Wait until the drained node's host can be switched off, or fail with the reason",
    "--drain-timeout duration Maximum time that a drain keeps start-first tasks running while their replacements start (ns|us|ms|s|m|h) (default 10m)",
  ],
  service: [
    "exec Execute a command in a running task of a service",
    "explain Explain why a service's tasks are pending or failing, and suggest fixes",
    "history Show the stored revisions of a service's configuration",
    "pause Pause the update or rollback of a service",
    "promote Approve the canary tasks of a service and roll out the update to the rest",
    "restart Perform a rolling restart of a service, using its update settings",
    "run Run a one-off command in a temporary task of a service",
    "port-forward Forward local TCP ports to a task of a service",
    "resume Continue a paused update or rollback",
    "plan Show what 'service update' with the same flags would do, without doing it",
    "rebalance Spread tasks evenly across nodes, moving as few as possible",
    "stats Show resource usage per service, or per task of the given services",
  ],
  "service create": [
    "--plan Show what would happen, without doing it",
    ...linesOf({ ...skepFlags, ...swapFlags, ...labelFlags, ...accessCreateFlags }),
  ],
  "swarm init": [
    "[ssh://[USER@]HOST]",
    ...linesOf({
      ...provisionFlags,
      ...acmeFlags,
      "data-policy": specFlags["data-policy"],
      rebalance: specFlags.rebalance,
      "proxy-protocol": specFlags["proxy-protocol"],
      "trusted-proxy": specFlags["trusted-proxy"],
    }),
  ],
  "swarm update": linesOf({
    ...operationFlags,
    ...acmeFlags,
    "data-policy": specFlags["data-policy"],
    rebalance: specFlags.rebalance,
    "proxy-protocol": specFlags["proxy-protocol"],
    "trusted-proxy": specFlags["trusted-proxy"],
  }),
  "service update": linesOf({ ...skepFlags, ...swapFlags, ...labelFlags, ...accessUpdateFlags, ...rollbackFlags }),
  "service logs": [
    "-i, --ignore-case Make --grep case-insensitive",
    ...linesOf({ failed: logFlags.failed, grep: logFlags.grep, until: logFlags.until }),
  ],
  "service rollback": [
    "--to uint Revision to roll back to, see 'skep service history' (default the previous successful revision)",
  ],
};

function flat(page: string): string {
  return page.replace(/\s+/g, " ");
}

function without(page: string, line: string): string {
  expect(page).toContain(` ${line}`);
  return page.replace(` ${line}`, "");
}

/** Docker's help has no examples. `help.test.ts` checks them. */
function withoutExamples(page: string): string {
  return page.replace(/\nExamples:(\n {2}# .*\n {2}skep .*\n)+$/, "");
}

/** The recorded CLI talked to an engine that is too old for these flags. Then docker does not show them. */
function withoutNewFlags(page: string): string {
  return page.replace(/ {6}--(health-start-interval|oom-score-adj)[^\n]*\n( {7,}[^\n]*\n)?/g, "");
}
