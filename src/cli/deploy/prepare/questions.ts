// The questions of `skep compose`. It asks before it creates a service without some of its files or keys: a database
// runs its init scripts only once, so a warning would come too late. The answers are recorded, so that `down` followed
// by `up` does not ask again.

import { relative, resolve } from "node:path";
import { escapeControls, listSome, shellQuote } from "../../../base/index.ts";
import type { Stack } from "../../../compose/index.ts";
import { mountsOf } from "../../../docker/index.ts";
import { isWithin, pathsOverlap } from "../../../model/index.ts";
import { paintFor } from "../../colour.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { planLines } from "../../explain/plan-text.ts";
import type { Io } from "../../io.ts";
import { type Snapshot } from "../decide/facts.ts";
import { type ProjectPlan, serviceOperations } from "../decide/operations.ts";
import { defaultsOf } from "../read/defaults.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { mountedPathOf } from "./mounts/untracked-paths.ts";
import type { Prepared } from "./prepare.ts";

/**
 * A script under `ssh -t` has a terminal, but nobody who answers.
 * @limit Stacks: wait for an answer when `compose up` offers to send a changed untracked file
 */
const offerTimeoutMs = 20_000;
const advisedPathsMax = 10;

export interface Answers {
  /** The absolute paths whose untracked files the user has agreed to send. */
  readonly sent: readonly string[];
  /** The unsent files and unsupported keys that the user has accepted. */
  readonly accepted: readonly string[];
}

type Unsent = Prepared["leftBehind"];

export class Questions {
  readonly answers: { readonly sent: string[]; readonly accepted: string[] } = { sent: [], accepted: [] };
  readonly #stack: Stack;
  readonly #request: DeployRequest;
  readonly #io: Io;
  readonly #earlier: Answers;
  readonly #isFirst: boolean;
  /** The services that the questions are about. */
  readonly #created: Stack["services"];

  constructor(stack: Stack, request: DeployRequest, { members, record }: Snapshot, io: Io) {
    this.#stack = stack;
    this.#request = request;
    this.#io = io;
    this.#earlier = record ?? { sent: [], accepted: [] };
    this.#isFirst = isCompose(request) && members.length === 0;
    this.#created = isCompose(request)
      ? stack.services.filter(({ name }) => !members.some((each) => objectName(each) === name))
      : [];
  }

  async confirmKeys(): Promise<void> {
    const isNew = (path: string): boolean =>
      path.startsWith("services.")
        ? this.#created.some(({ key, precedes }) => !precedes && `${path}.`.startsWith(`services.${key}.`))
        : this.#isFirst;
    // A message has the form `FILE:LINE: services.web.KEY: REASON`. A key outside `services` matters only in the first
    // deploy.
    const keys = this.#stack.unsupported
      .map((message) => message.split(": ")[1] ?? message)
      .filter((key) => isNew(key) && !this.#earlier.accepted.includes(key));
    if (keys.length === 0) return;
    const problem = escapeControls(
      `Skep cannot apply ${listSome(keys, 10)}, so the application may behave differently.`,
    );
    if (!this.#request.flags["ignore-unsupported"] && !(await this.#ask(`${problem} Start it anyway?`)))
      throw new CliError(`${problem}\nNothing was changed. To start it anyway, add --ignore-unsupported.`);
    this.answers.accepted.push(...keys);
  }

  /** `prepare` gets the request with all paths to send, and is called again if the user adds to them. */
  async confirmFiles(prepare: (request: DeployRequest, io: Io) => Promise<Prepared>): Promise<Prepared> {
    const request = this.#request;
    const { flags } = request;
    const offersChanges = this.#offersChanges;
    if (this.#created.length === 0 && !offersChanges) return prepare(request, this.#io);
    const given = flags["send-untracked"] ?? [];
    const mounted = this.#created
      .flatMap(({ spec }) => mountsOf(spec))
      .map(({ Source = "" }) => Source)
      .filter((path) => this.#stack.projectPaths.has(path));
    // Earlier answers apply again to the services that are created. Of the mount and the named path, the inner one is
    // sent.
    const remembered = this.#earlier.sent.flatMap((named) =>
      mounted.flatMap((path) =>
        pathsOverlap(path, named) ? { path: isWithin(path, named) ? path : named, named } : [],
      ),
    );
    const io = withoutRepeatedWarnings(this.#io);
    const sending = (paths: readonly string[], quiet: boolean | undefined) =>
      prepare({ ...request, remembered, flags: { ...flags, "send-untracked": [...given, ...paths], quiet } }, io);
    let prepared = await sending([], flags.quiet);
    const sendable = flags["skip-unsent"] ? [] : this.#unsent(prepared).filter(({ isUntracked }) => isUntracked);
    if (sendable.length > 0 && (await this.#ask(`Send ${namesOf(sendable)} to the swarm?`))) {
      this.answers.sent.push(
        ...sendable.flatMap((each) =>
          // If tasks write inside the directory, the answer covers only the listed files.
          each.hasDataInside ? each.names.map((name) => resolve(each.path, relative(each.shown, name))) : each.path,
        ),
      );
      io.stderr.write(`Sending ${namesOf(sendable)} too\n`);
      prepared = await sending(this.answers.sent, true);
    }
    const changed = offersChanges ? await this.#confirmChanged(prepared) : [];
    if (changed.length > 0) prepared = await sending([...this.answers.sent, ...changed], true);
    if (this.#created.length > 0)
      this.answers.sent.push(...given.map((path) => mountedPathOf(path, this.#stack, "--send-untracked")));
    await this.#confirmUnsent(this.#unsent(prepared));
    return prepared;
  }

  /** A script with `--yes` must not start to send a laptop's files, so only a person can accept the offer. */
  get #offersChanges(): boolean {
    const { command, flags } = this.#request;
    return command === "up" && !flags.yes && !flags["skip-unsent"] && isInteractive(this.#request, this.#io);
  }

  /** Offers the untracked files that have changed since they were sent, and resolves with the accepted paths. */
  async #confirmChanged({ stale }: Prepared): Promise<readonly string[]> {
    const outdated = stale.filter(({ changed }) => changed.length > 0);
    const names = outdated.map(({ shown }) => shown);
    const question = `Send the changes in ${escapeControls(listSome(names, 10))} to the swarm?`;
    const io = { ...this.#io, stdout: this.#io.stderr };
    if (names.length === 0 || !(await confirm(question, io, offerTimeoutMs))) return [];
    return outdated.map(({ path }) => path);
  }

  /** The paths with unsent files that only new services mount, and that the user has not accepted before. */
  #unsent({ leftBehind }: Prepared): Unsent {
    return leftBehind.filter(
      ({ path, services }) =>
        !this.#earlier.accepted.includes(path) &&
        services.every((each) => this.#created.some(({ name }) => name === each)),
    );
  }

  async #confirmUnsent(unsent: Unsent): Promise<void> {
    if (unsent.length === 0) return;
    const problem = `The containers would start without ${namesOf(unsent)}.`;
    if (!this.#request.flags["skip-unsent"] && !(await this.#ask(`${problem} Start them anyway?`))) {
      const flags = [...new Set(unsent.flatMap(narrowestPaths))].map((path) => `--send-untracked ${shellQuote(path)}`);
      const send = flags.length > 0 ? `To send these files, add ${escapeControls(flags.join(" "))}\n` : "";
      throw new CliError(`${problem} Nothing was changed.\n${send}To start without them, add --skip-unsent`);
    }
    this.answers.accepted.push(...unsent.map(({ path }) => path));
  }

  #ask(question: string): Promise<boolean | undefined> {
    return ask(question, this.#request, this.#io);
  }
}

/** Lists what changes in services that have had Swarm's defaults so far. */
export async function confirmNewDefaults(plan: ProjectPlan, request: DeployRequest, io: Io): Promise<void> {
  const changing = serviceOperations(plan).filter(
    ({ present, action, role }) =>
      role === "deploy" && action !== "keep" && present && defaultsOf([present]) === "swarm",
  );
  if (changing.length === 0 || !isCompose(request)) return;
  const lines = changing.flatMap(({ name, action, plan }) => {
    // The output of `up` often goes to a CI log.
    const Changes = plan.Changes.map((each) =>
      each.Field.endsWith(".Env") ? { ...each, Old: ["(old values)"], New: ["(new values)"] } : each,
    );
    const details = planLines({ ...plan, Changes }, paintFor(io)).filter(Boolean);
    return [`${action} service ${name}`, ...details.map((line) => `  ${line}`)];
  });
  io.stdout.write(
    `These services change from Swarm's defaults to Compose's, which later deploys keep:\n${lines.join("\n")}\n`,
  );
  if ((await ask("Continue?", request, io)) === false)
    throw new CliError("Nothing was changed. To keep Swarm's defaults, use 'skep stack deploy'.");
}

/** Resolves with undefined if there is nobody to ask. */
async function ask(question: string, request: DeployRequest, io: Io): Promise<boolean | undefined> {
  if (request.flags.yes) return true;
  return isInteractive(request, io) ? confirm(question, { ...io, stdout: io.stderr }) : undefined;
}

function isInteractive({ isDryRun }: DeployRequest, { stdin, stderr }: Io): boolean {
  return stdin.isTerminal && stderr.isTerminal && !isDryRun;
}

/** The preparation that follows an answer finds most warnings again. */
function withoutRepeatedWarnings(io: Io): Io {
  const printed = new Set<string>();
  const write: Io["stderr"]["write"] = (data) => {
    const text = String(data);
    if (printed.has(text)) return;
    if (text.startsWith("WARNING: ")) printed.add(text);
    io.stderr.write(data);
  };
  return { ...io, stderr: { ...io.stderr, write } };
}

/** The flag stays in the user's script, where a whole directory would also cover the files that appear in it later. */
function narrowestPaths({ isUntracked, hasDataInside, names, shown }: Unsent[number]): readonly string[] {
  if (!isUntracked) return [];
  return names.length > advisedPathsMax && !hasDataInside ? [shown] : names.map((name) => name.replace(/\/$/, ""));
}

function namesOf(unsent: Unsent): string {
  const names = unsent.flatMap(({ names }) => names);
  return escapeControls(listSome(names, 10));
}
