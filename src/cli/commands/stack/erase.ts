// `skep stack erase`
import { escapeControls } from "../../../base/index.ts";
import type { ErasedItem, ErasurePlan, ErasureStatus } from "../../../docker/index.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { pollMs, retryDuringOutage } from "../../progress/wait.ts";
import { stackPath } from "../../releases/path.ts";
import { withSlowNotice } from "../../slow-notice.ts";

export const erase = verb({
  name: "erase",
  use: "[OPTIONS] STACK",
  about: "Delete a stack with its data, images, logs, history, credentials and backups",
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: { yes: toggle("Do not prompt for confirmation", { short: "y" }) },
  async run({ flags, args: [stack = ""], client, io }) {
    const listing = client.get<ErasurePlan>(stackPath(stack, "erasure-plan"));
    const { Erased, Spared, Remains, SilentNodes } = await withSlowNotice(`the list of ${stack}`, listing, io);
    const { State } = await client.get<ErasureStatus>(stackPath(stack, "erasure"));
    const print = (title: string, lines: readonly string[]) => io.stdout.write(section(title, lines));
    const spared = Spared.map((each) => `${textOf(each)}: ${each.Reason}`);
    if (State === "none" && Erased.length === 0) {
      print("Not erased:", spared);
      const silent = SilentNodes.length > 0 ? ` No response from ${escapeControls(SilentNodes.join(", "))}.` : "";
      return io.stderr.write(`Nothing found in stack: ${stack}${silent && `.${silent}`}\n`);
    }
    print("To be erased:", [...Erased.map(textOf), ...SilentNodes.map((name) => `whatever it has on ${name}`)]);
    print("Not erased:", spared);
    // Any state but `none` means that an erasure has already begun, so it is resumed without a prompt.
    const isAgreed = State !== "none" || flags.yes || (await confirm(`Erase ${stack}? This cannot be undone.`, io));
    if (!isAgreed) throw new CliError("nothing was erased");
    await client.post(stackPath(stack, "erasure"));
    const { Nodes, Errors } = await withSlowNotice(`the erasure of ${stack}`, untilSettled(stack, { client, io }), io);
    if (Errors.length > 0)
      throw new CliError(section(`the erasure of ${stack} is incomplete, and the leader keeps trying:`, Errors).trim());
    const onNodes = Nodes.map(
      (name) =>
        `All that ${name} has, and the specs of its tasks: until it returns. The name ${stack} stays taken until then.`,
    );
    print(`Stack ${stack} erased. What remains:`, [...onNodes, ...Remains]);
  },
});

/** The leader does the work, and bounds the wait. */
async function untilSettled(stack: string, { client, io }: CommandContext): Promise<ErasureStatus> {
  for (; ; await io.sleep(pollMs)) {
    const status = await retryDuringOutage(() => client.get<ErasureStatus>(stackPath(stack, "erasure")), io);
    if (status.State !== "running") return status;
  }
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? "" : `${title}\n${lines.map((line) => `  ${escapeControls(line)}\n`).join("")}`;
}

function textOf({ Type, Name, Node }: ErasedItem): string {
  return `${Type} ${Name}${Node ? ` on ${Node}` : ""}`;
}
