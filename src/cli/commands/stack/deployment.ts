// Sends the services of a stack as their dependencies allow, and waits until all of them run.
import type { Node } from "../../../docker/index.js";
import { CliError } from "../../errors.js";
import { Explainer } from "../../progress/explainer.js";
import { ProgressView } from "../../progress/render.js";
import { ownDelaysMs } from "../../progress/standstill.js";
import { humanDuration } from "../../words.js";
import type { ServiceChange } from "./changes.js";
import { currentTasksOf, membersOf, type Parts } from "./members.js";
import { despiteOutage, pollMs, stackStandstillMaxMs } from "./polling.js";
import { sendService } from "./send.js";
import { gateOf, type Standing, standingOf } from "./standing.js";

export interface DeploymentOptions {
  readonly stack: string;
  readonly changes: readonly ServiceChange[];
  readonly detaches: boolean;
  readonly isQuiet: boolean;
  readonly timeoutMs: number | undefined;
}

interface Member {
  readonly change: ServiceChange;
  /** Absent: the service is not sent yet. */
  sent?: { readonly id: string; readonly explainer: Explainer };
  standing?: Standing;
}

const interruptedCode = 130;
/** A terminal cannot redraw more lines than it has. */
const redrawnLinesMax = 20;

export class Deployment {
  readonly #options: DeploymentOptions;
  readonly #parts: Parts;
  readonly #members: ReadonlyMap<string, Member>;
  readonly #view: ProgressView;
  readonly #stop = new AbortController();

  constructor(options: DeploymentOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#members = new Map(options.changes.map((change) => [change.name, { change }]));
    const { stdout } = parts.world;
    const isTerminal = stdout.isTerminal && options.changes.length <= redrawnLinesMax;
    this.#view = new ProgressView({ ...stdout, isTerminal, ...(options.isQuiet && { write: () => undefined }) });
  }

  /** @throws CliError that names each service that does not run */
  async run(): Promise<void> {
    const forget = this.#parts.world.onInterrupt(() => this.#stop.abort());
    try {
      await this.#converge();
    } catch (error) {
      throw this.#stop.signal.aborted ? this.#failure("was interrupted", interruptedCode) : error;
    } finally {
      forget();
    }
  }

  async #converge(): Promise<void> {
    const { world } = this.#parts;
    const { signal } = this.#stop;
    const startMs = world.monotonic();
    await this.#sendReady();
    while (!(this.#options.detaches && this.#all.every(({ sent }) => sent))) {
      await despiteOutage(() => this.#look(), world, signal);
      await this.#sendReady();
      await this.#show();
      if (this.#all.every(({ standing }) => standing?.phase === "done"))
        return this.#view.note(`Stack ${this.#options.stack} converged`);
      const reason = this.#reasonToGiveUp(startMs, world.monotonic());
      if (reason !== undefined) throw this.#failure(reason);
      await world.sleep(pollMs, signal);
    }
  }

  get #all(): readonly Member[] {
    return [...this.#members.values()];
  }

  async #sendReady(): Promise<void> {
    const { world } = this.#parts;
    const isReady = ({ sent, change }: Member): boolean => !sent && this.#awaitedBy(change).length === 0;
    for (let member = this.#all.find(isReady); member !== undefined; member = this.#all.find(isReady)) {
      this.#stop.signal.throwIfAborted();
      this.#view.erase();
      const late = this.#behind(member.change, "waived");
      const subject = `${late.join(", ")} ${late.length === 1 ? "is" : "are"}`;
      if (late.length > 0) world.stderr.write(`WARNING: ${member.change.name} starts although ${subject} not ready\n`);
      const id = await sendService(member.change, this.#parts);
      member.sent = { id, explainer: new Explainer(id, { ...this.#parts, view: this.#view }, "") };
    }
  }

  #awaitedBy(change: ServiceChange): readonly string[] {
    const holders = change.after.filter((name) => this.#members.has(name) && !this.#members.get(name)?.sent);
    return [...this.#behind(change, "closed"), ...holders.map((name) => `a port of ${name}`)];
  }

  /** The dependencies whose gate has this state. */
  #behind({ action, dependencies }: ServiceChange, gate: "closed" | "waived"): readonly string[] {
    if (action === "keep") return [];
    const nowMs = this.#parts.world.monotonic();
    return dependencies.flatMap((dependency) => {
      const other = this.#members.get(dependency.service);
      return other && gateOf(dependency, other.standing, nowMs) === gate ? [dependency.service] : [];
    });
  }

  /** Reads the tasks first. After a rollback the old tasks are up to date, and the service must show that rollback. */
  async #look(): Promise<void> {
    const { client, world } = this.#parts;
    const [{ stack }, { signal }] = [this.#options, this.#stop];
    const tasks = await currentTasksOf(stack, client, { signal });
    const listed = await membersOf(stack, "services", client, { status: true, signal });
    const services = new Map(listed.map((service) => [service.ID, service]));
    const common = {
      nodes: await client.get<readonly Node[]>("/nodes", { signal }),
      nowMs: world.monotonic(),
      wallMs: world.now(),
    };
    for (const member of this.#all) {
      const { sent, change, standing } = member;
      if (sent === undefined) continue;
      const service = services.get(sent.id);
      if (service === undefined) throw new CliError(`service ${change.name} was removed during the deploy`);
      member.standing = standingOf(standing, {
        ...common,
        service,
        tasks: tasks.get(sent.id) ?? [],
        isKept: change.action === "keep",
      });
    }
  }

  async #show(): Promise<void> {
    const { world } = this.#parts;
    this.#view.show({ summary: this.#all.map((member) => this.#lineOf(member)), lines: [] }, [], world.now());
    for (const { sent, standing } of this.#all) {
      if (standing?.phase === "waiting")
        await sent?.explainer.explain(world.monotonic() - standing.movedAtMs, this.#stop.signal);
    }
  }

  #lineOf({ change, sent, standing }: Member): string {
    if (sent) return `${change.name}: ${standing?.text ?? "starting"}`;
    return `${change.name}: not ${change.present ? "updated" : "created"} yet, waits for ${this.#awaitedBy(change).join(", ")}`;
  }

  #reasonToGiveUp(startMs: number, nowMs: number): string | undefined {
    const { timeoutMs } = this.#options;
    const sent = this.#all.filter((member) => member.sent);
    const open = sent.filter(({ standing }) => standing?.phase !== "done" && standing?.phase !== "failed");
    if (open.length === 0) return "failed";
    if (timeoutMs !== undefined)
      return nowMs - startMs < timeoutMs ? undefined : `timed out after ${humanDuration(timeoutMs).toLowerCase()}`;
    const stillMs = nowMs - Math.max(...sent.map(({ standing }) => standing?.movedAtMs ?? nowMs));
    const boundMs = stackStandstillMaxMs + Math.max(...open.map(({ change }) => ownDelaysMs(change.spec)));
    return stillMs < boundMs ? undefined : `made no progress for ${humanDuration(stillMs)}`;
  }

  #failure(reason: string, exitCode = 1): CliError {
    const { stack } = this.#options;
    const lines = [
      `the deploy of ${stack} ${reason}:`,
      ...this.#all.filter(({ standing }) => standing?.phase !== "done").map((member) => `  ${this.#lineOf(member)}`),
      `The changes so far stay. See 'skep stack logs ${stack}' and 'skep service explain SERVICE', then deploy again.`,
    ];
    return new CliError(lines.join("\n"), exitCode);
  }
}
