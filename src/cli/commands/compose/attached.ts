// An attached `up`: follows the logs until the services exit. With the abort flags, it also stops them.

import { isJob, type Service, withTemplate } from "../../../docker/index.ts";
import { stoppedLabel } from "../../../model/index.ts";
import { isStep, keyOf, ownerKeyOf } from "../../deploy/decide/keys.ts";
import { selectedKeys } from "../../deploy/decide/select.ts";
import { hasFinished, isRepeatable } from "../../deploy/decide/started.ts";
import type { ReadStack } from "../../deploy/read/files.ts";
import { listMembers } from "../../deploy/read/members.ts";
import { CliError } from "../../errors.ts";
import { ConvergencePoller } from "../../progress/convergence.ts";
import { retryDuringOutage } from "../../progress/wait.ts";
import { isRunning } from "./containers.ts";
import { type Exit, ExitWatcher, exitPollMs } from "./exits.ts";
import type { ComposeCall, upFlags } from "./flags.ts";
import { logNameOf, printProjectLogs } from "./logs.ts";
import { byName, type ReadProject } from "./project.ts";
import { stop } from "./state.ts";

type UpCall = ComposeCall<typeof upFlags>;

export const abortFlags = ["abort-on-container-exit", "abort-on-container-failure", "exit-code-from"] as const;
export const interruptedCode = 130;

export class AttachedUp {
  readonly #project: ReadProject;
  readonly #call: UpCall;
  readonly #keys: ReturnType<typeof chooseKeys>;
  readonly #watcher: ExitWatcher;
  readonly #since: string;
  readonly #aborts: boolean;
  /** Printed a moment later, so that they follow the container's last lines. */
  #unreported: Exit[] = [];
  /** The exit that has aborted the command. */
  #cause: Exit | undefined;
  /** The first exit of the service that `--exit-code-from` names. */
  #chosen: Exit | undefined;

  /** @throws CliError if a flag names a service that the command does not start */
  constructor(project: ReadProject, call: UpCall) {
    this.#project = project;
    this.#call = call;
    this.#keys = chooseKeys(project, call);
    this.#watcher = new ExitWatcher(project, call);
    this.#since = new Date(call.io.now()).toISOString();
    this.#aborts = abortFlags.some((name) => call.flags[name]);
  }

  /** Resolves with the stack to deploy. Failed tests must not run again, unless the file asks for restarts. */
  async prepare(): Promise<ReadStack> {
    await this.#watcher.skipPast();
    const { stack } = this.#project;
    // `stoppedLabel` marks a service without `restart` in its file, which Skep restarts after a failure by default.
    // With an abort flag, it gets the policy "none". A service that is running is left alone, because a new policy
    // would replace its container. The abort stops it instead.
    const running = (await this.#members(this.#keys.watched))
      .filter(({ Spec, ServiceStatus }) => ServiceStatus?.RunningTasks && Spec.Labels?.[stoppedLabel])
      .map(({ Spec }) => Spec.Name);
    const services = stack.services.map((each) => {
      const { [stoppedLabel]: isDefault, ...Labels } = each.spec.Labels ?? {};
      if (!this.#aborts || !isDefault || !this.#keys.watched.includes(each.key) || running.includes(each.name))
        return each;
      return {
        ...each,
        spec: withTemplate({ ...each.spec, Labels }, { RestartPolicy: { Condition: "none", MaxAttempts: 0 } }),
      };
    });
    return { ...stack, services };
  }

  /** Resolves with the command's exit code. */
  async follow(): Promise<number> {
    const { flags, io } = this.#call;
    let isInterrupted = false;
    const forget = io.onInterrupt(() => {
      isInterrupted = true;
    });
    const call = { ...this.#call, flags: { ...flags, since: this.#since, follow: true } };
    const logsCode = await printProjectLogs(await this.#members(this.#keys.attached), call, {
      isAttached: true,
      during: (signal, _, broken) => this.#watch(signal, () => isInterrupted || (broken.aborted && !this.#aborts)),
    }).finally(forget);
    this.#report();
    if (isInterrupted) {
      if (this.#aborts) await this.stop();
      else
        io.stderr.write(
          `\nDetached. The services keep running: use 'skep compose -p ${this.#project.stack.name} stop' to stop them.\n`,
        );
      return interruptedCode;
    }
    if (flags["exit-code-from"]) return this.#chosen?.code ?? 1;
    return this.#aborts ? (this.#cause?.code ?? 0) : logsCode;
  }

  /** As in Compose, the dependencies of named services keep running. */
  async stop(): Promise<void> {
    const keys = (await this.#members(this.#keys.stopped)).map(({ Spec }) => keyOf(Spec));
    if (keys.length > 0) await stop(byName(this.#project, this.#call, keys));
  }

  async #watch(signal: AbortSignal, isOver: () => boolean): Promise<void> {
    const { io } = this.#call;
    const services = await this.#members(this.#keys.watched);
    const poller = new ConvergencePoller({ stack: this.#project.name }, this.#call);
    for (; !isOver(); await io.sleep(exitPollMs, signal)) {
      this.#report();
      const all = await retryDuringOutage(() => poller.poll(signal), io, signal);
      const running = await this.#poll(signal);
      if (this.#cause) {
        io.stdout.write("Aborting on container exit...\n");
        await this.stop();
        await this.#poll(signal);
        return;
      }
      const hasExited = (each: Service): boolean => {
        const convergence = all.get(each.ID);
        if (running.has(each.ID)) return false;
        return (
          // The last case is a `pre_start` step, which has ended before its service starts.
          !convergence?.Total || convergence.Reason === "stopped" || hasFinished(each, convergence) || isStep(each.Spec)
        );
      };
      if (services.every(hasExited)) return;
    }
  }

  /** Resolves with the IDs of the services that have a running container. */
  async #poll(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { flags } = this.#call;
    const { containers, exits: all } = await this.#watcher.poll(signal);
    // The runs of cron jobs and `pre_start` steps do not count as exits.
    const exits = all.filter(({ key, service }) => this.#keys.watched.includes(key) && isRepeatable(service));
    const isCause = ({ key, code, service }: Exit): boolean => {
      if (code !== 0 || flags["abort-on-container-failure"]) return code !== 0;
      // A migration that has succeeded must not abort the tests that waited for it.
      return !isJob(service.Spec) || key === (flags["exit-code-from"] ?? key);
    };
    this.#unreported.push(...exits);
    this.#chosen ??= exits.find(({ key }) => key === flags["exit-code-from"]);
    if (this.#aborts) this.#cause ??= exits.find(isCause);
    return new Set(containers.flatMap(({ service, task }) => (isRunning(task) ? service.ID : [])));
  }

  /** A script may read a service's result from the last line that a plain `up` writes to stdout. */
  #report(): void {
    const output = this.#call.io[this.#aborts ? "stdout" : "stderr"];
    for (const { service, number, code } of this.#unreported)
      output.write(`${logNameOf(service, number)} exited with code ${code}\n`);
    this.#unreported = [];
  }

  async #members(keys: readonly string[]): Promise<readonly Service[]> {
    const { name, services } = this.#project;
    return (await listMembers(name, this.#call.client)).filter(({ Spec }) => keys.includes(ownerKeyOf(Spec, services)));
  }
}

/** The services whose logs are shown, whose exits end the command, and which an abort stops. */
function chooseKeys({ stack }: ReadProject, { flags, args }: UpCall) {
  const { services } = stack.outline;
  const started = selectedKeys({ targets: args, flags }, services) ?? stack.services.map(({ key }) => key);
  const chosen = flags["exit-code-from"] ? [flags["exit-code-from"]] : [];
  const absent = [...chosen, ...(flags.attach ?? [])].find((key) => !started.includes(key));
  if (absent !== undefined)
    throw new CliError(
      services.has(absent) ? `cannot attach to services not included in up: ${absent}` : `no such service: ${absent}`,
    );
  const named = args.length > 0 ? args : started;
  // Scripts rely on a plain `up` to show and await every service, whatever its `attach` key says.
  const isPlain = !([...abortFlags, "attach-dependencies", "no-attach"] as const).some((name) => flags[name]);
  const usual = (flags["attach-dependencies"] ? started : named).filter(
    (key) => isPlain || !services.get(key)?.hidesLogs,
  );
  const attached = (flags.attach ?? usual).filter((key) => !flags["no-attach"]?.includes(key));
  const watched = args.length > 0 || attached.length === 0 ? named : attached;
  return { attached, watched: [...watched, ...chosen], stopped: [...named, ...chosen] };
}
