// Serves the sites with the host's HAProxy. All files are in one directory in memory, which only the daemon's user can
// enter. It has the newest sites, and a numbered directory for each process.

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, readdir, readFile, rm } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { makeDirectories } from "../../../base/host/index.ts";
import { type Log, messageOf, onAbort } from "../../../base/index.ts";
import { type ProxyCertificate, type ReachedLimit, type SiteRequests } from "../../../gen/skep/v1/sites.ts";
import { balancerAddress, uplinkAddress } from "../../network/uplink.ts";
import { AccessLog } from "../access-log.ts";
import { type Capacity, capacityOf } from "../capacity.ts";
import {
  controlFile,
  jailDirectory,
  type ProxyAddresses,
  type ProxyFacts,
  placeholderFile,
  proxyFiles,
} from "../config.ts";
import { connectSeconds } from "../limits.ts";
import { liveFile, liveLines } from "../live.ts";
import { type ConnectOutcome, type LiveState, noSites, type Proxy, type SiteFaults, type SiteSet } from "../proxy.ts";
import { alertOf, refusedOf, takenPortText } from "../refusals.ts";
import { enforceable, hasPasswords, withoutGuardedSites } from "../rules/checks.ts";
import { checkedSites } from "../site-checks.ts";
import { closingCommands, lacksBcrypt } from "./guards.ts";
import { placeholderIn } from "./placeholder.ts";
import { numberOf, Processes } from "./processes.ts";
import {
  check,
  findProgram,
  isReplaced,
  type Program,
  programDirectories,
  removeFiles,
  start,
  writeFiles,
} from "./program.ts";
import { savedSites, saveLog, saveSites, sitesFile, takeSavedLog } from "./saved.ts";
import { SignInChecks } from "./sign-in-checks.ts";
import { tryProgram } from "./trial.ts";

const sitePorts = { httpPort: 80, httpsPort: 443 };
/** Later releases must read this file, and find the processes as program.ts does. */
const digestFile = "digest";
const connectMs = connectSeconds * 1_000;

export interface HaproxyOptions {
  /** The directory's path, which may not exist. */
  readonly locate: () => Promise<string>;
  /** Creates the directory, or checks that it is private. */
  readonly open: () => Promise<string>;
  readonly log: Log;
  /** Absent: the ports 80 and 443 of all addresses, and the host's balancer. */
  readonly addresses?: ProxyAddresses;
  readonly reuseRate?: number;
  /** Absent: it follows from the host and the swarm's settings. */
  readonly capacity?: Capacity;
  readonly programDirectories?: readonly string[];
  /** Replaces the trial of a new program. */
  readonly tryProgram?: typeof tryProgram;
}

export class Haproxy implements Proxy {
  readonly accessLog = new AccessLog();
  readonly #options: HaproxyOptions;
  readonly #signIns = new SignInChecks();
  #processes: Processes | undefined;
  #onEnd: (() => void) | undefined;
  #served: { readonly set: SiteSet; readonly program: Program; readonly faults: SiteFaults } | undefined;
  #number = 0;
  #isClosed = false;
  #live: readonly string[] | undefined;
  #root: string | undefined;
  /** The program of the last reload that succeeded, with the result of its trial. */
  #tried: Program | undefined;
  /** The stamp of a program that cannot check passwords. A *stamp* identifies one installed `haproxy` executable. */
  #withoutBcrypt: string | undefined;
  /** The stamp of a program whose last answers did not fit their commands. */
  #disobeys: string | undefined = "";
  /** Why HAProxy refuses a certificate, by its text. */
  #refused = new Map<string, string>();

  constructor(options: HaproxyOptions) {
    this.#options = options;
  }

  async recall(): Promise<SiteSet | undefined> {
    const { locate, open } = this.#options;
    if (!existsSync(await locate().catch(() => ""))) return undefined;
    try {
      const root = await open();
      return await savedSites(root);
    } catch {
      return noSites;
    }
  }

  /** Starts, adopts or reloads HAProxy, unless it serves this set already. Resolves with the errors of single sites. */
  async serve(set: SiteSet, signal: AbortSignal): Promise<SiteFaults> {
    const served = this.#served;
    const isSame = set === served?.set && !(await isReplaced(served.program)) && !(await this.#processes?.isOutdated());
    // This is set if a command on the control socket has got a response that does not fit it.
    const unexpected = this.#processes?.takeUnexpected();
    if (isSame && !unexpected && (await this.#processes?.current()) !== undefined)
      return this.#withSignInFaults(set, served.faults);
    const root = await this.#options.open();
    try {
      const processes = (this.#processes ??= await this.#adopt(root));
      this.#served = undefined;
      await saveSites(root, set);
      const program = await this.#findProgram(root, signal);
      const faults = await this.#enforceOrClose(set, unexpected, { program, root, processes, signal });
      this.#served = { set, program, faults };
      this.#tried = program;
      return await this.#withSignInFaults(set, faults);
    } catch (error) {
      if (!signal.aborted) await this.#closeUnguarded(set);
      throw error;
    } finally {
      if (signal.aborted) this.#release();
    }
  }

  async setLive(state: LiveState): Promise<void> {
    this.#live = liveLines(state);
    await this.#processes?.setLive(this.#live).catch(() => undefined);
  }

  async takeRequests(): Promise<readonly SiteRequests[]> {
    return (await this.#processes?.takeRequests()) ?? [];
  }

  async takeReachedLimit(): Promise<ReachedLimit | undefined> {
    const fitting = this.#options.capacity ?? (this.#tried && capacityOf(this.#tried, true));
    const isEnforced = this.#served?.set.settings?.fitsMemory === true;
    const { httpPort, httpsPort } = { ...sitePorts, ...this.#options.addresses };
    return fitting && this.#processes?.takeReachedLimit(fitting, isEnforced, [httpPort, httpsPort]);
  }

  connect(port: number): Promise<ConnectOutcome> {
    const { balancer = balancerAddress, source = uplinkAddress } = this.#options.addresses ?? {};
    const socket = connect({ host: balancer, port, localAddress: source, timeout: connectMs }).unref();
    return new Promise<ConnectOutcome>((resolve) => {
      socket.on("timeout", () => resolve("lost"));
      socket.on("connect", () => {
        // The host's firewall lets no other packet of the daemon through.
        socket.resetAndDestroy();
        resolve("connected");
      });
      socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED" ? "refused" : "lost"));
    }).finally(() => socket.destroy());
  }

  /**
   * Reloads without the ports. A mere soft stop would close the socket between the proxy's two frontends, and so fail
   * the next request on each idle connection.
   */
  async close(signal: AbortSignal): Promise<void> {
    const { set } = this.#served ?? {};
    const processes = this.#processes;
    this.#served = undefined;
    this.#isClosed = true;
    try {
      if (set) await this.serve(set, signal);
      await processes?.untilIdle(signal);
    } finally {
      await processes?.killAll();
    }
  }

  async stop(): Promise<void> {
    const root = await this.#options.locate().catch(() => undefined);
    this.#release();
    this.#refused.clear();
    this.#tried = undefined;
    if (root === undefined) return;
    await rm(join(root, sitesFile), { force: true });
    await new Processes(root, this.#options.log, this.accessLog, () => {}).stop();
    await rm(root, { recursive: true, force: true });
  }

  watch(onEnd: () => void, signal: AbortSignal): void {
    this.#onEnd = onEnd;
    onAbort(signal, () => {
      if (this.#root && this.#processes) saveLog(this.#root, this.accessLog.lines);
      this.#release();
    });
  }

  async #findProgram(root: string, signal: AbortSignal): Promise<Program> {
    const { log } = this.#options;
    const program = await findProgram(this.#options.programDirectories ?? programDirectories(), signal, this.#tried);
    if (this.#tried && this.#tried.stamp === program.stamp) return { ...program, failed: this.#tried.failed ?? [] };
    const faults = await (this.#options.tryProgram ?? tryProgram)(program, root, signal);
    // @log Sites use a slower or more limited configuration. `skep doctor` has the details.
    for (const [feature, reason] of faults) log.warn("haproxy failed a self-test", { feature, reason });
    return { ...program, failed: [...faults.keys()] };
  }

  async #withSignInFaults(set: SiteSet, faults: SiteFaults): Promise<SiteFaults> {
    const sites = set.sites.filter(({ name, hasSignIn }) => hasSignIn && !Object.hasOwn(faults, name));
    return { ...(await this.#signIns.faultsOf({ ...set, sites }, this.#root ?? "")), ...faults };
  }

  #release(): void {
    this.#processes?.release();
    this.#processes = undefined;
    this.#served = undefined;
  }

  async #adopt(root: string): Promise<Processes> {
    this.#root = root;
    this.accessLog.add(await takeSavedLog(root), this.accessLog.newestMs);
    const processes = new Processes(root, this.#options.log, this.accessLog, () => this.#onEnd?.());
    await processes.adopt();
    const directories = (await readdir(root)).filter((name) => numberOf(name) > 0);
    this.#number = Math.max(this.#number, ...directories.map(numberOf));
    const current = await processes.current();
    for (const name of directories) if (join(root, name) !== current) await rm(join(root, name), everything);
    return processes;
  }

  /**
   * Reloads, and tests the commands of the control socket. If they do not work, Skep could not block a site after a
   * failed reload. Such a program therefore serves no site with an access rule.
   */
  async #enforceOrClose(set: SiteSet, unexpected: string | undefined, reload: Reload): Promise<SiteFaults> {
    const { processes, program } = reload;
    let fault = unexpected;
    if (!fault && this.#disobeys === program.stamp) fault = await processes.tryCommands();
    if (!fault) {
      const faults = await this.#enforce(set, reload);
      fault = await processes.tryCommands();
      this.#disobeys = "";
      if (!fault) return faults;
    }
    this.#disobeys = program.stamp;
    await this.#enforce(withoutGuardedSites(set), reload);
    throw new Error(`${fault}, so the protected sites are blocked on that node: install another version of haproxy`);
  }

  /** Reloads with the rules that the program can enforce. */
  async #enforce(asked: SiteSet, reload: Reload): Promise<SiteFaults> {
    const { stamp = "", hasLua } = reload.program;
    const { set, faults } = enforceable(asked, { hasLua, knowsBcrypt: this.#withoutBcrypt !== stamp });
    try {
      const others = await this.#reload(set, reload);
      if (!hasPasswords(set) || !(await lacksBcrypt(reload.root))) return { ...others, ...faults };
    } catch (error) {
      if (!hasPasswords(set) || !/crypt\(3\)/.test(messageOf(error))) throw error;
    }
    // The program cannot verify bcrypt hashes. The second reload blocks the sites with passwords.
    this.#withoutBcrypt = stamp;
    return await this.#enforce(asked, reload);
  }

  /** After a failed reload the old process serves on. It must not let in whom the new rules keep out. */
  async #closeUnguarded(set: SiteSet): Promise<void> {
    const directory = await this.#processes?.current();
    if (directory === undefined) return;
    const commands = await closingCommands(directory, set);
    if (commands.length > 0) await rm(join(directory, digestFile), { force: true });
    await this.#processes?.close(commands);
  }

  async #reload(set: SiteSet, { program, root, processes, signal }: Reload): Promise<SiteFaults> {
    const facts = await this.#facts(set, program, root);
    const { sites, faults } = checkedSites(set.sites);
    const pems = new Set(set.certificates.map(({ pem }) => pem));
    this.#refused = new Map([...this.#refused].filter(([pem]) => pems.has(pem)));
    const usable = (): SiteSet => ({
      ...set,
      sites,
      certificates: set.certificates.filter(({ pem }) => !this.#refused.has(pem)),
    });
    const tryStart = () => this.#start(proxyFiles(usable(), facts), { program, root, processes, signal });
    let output = await tryStart();
    if (output !== undefined && takenPortText(output) === undefined) {
      if (await this.#findRefused(usable(), facts, { program, root, processes, signal })) output = await tryStart();
    }
    if (output !== undefined) throw new Error(takenPortText(output) ?? `haproxy failed to start: ${alertOf(output)}`);
    const reasons = new Map(set.certificates.map(({ id, pem }) => [id, this.#refused.get(pem)]));
    const refused = sites.flatMap(({ name, certificateId }) => {
      const reason = reasons.get(certificateId);
      return reason === undefined ? [] : [[name, `haproxy rejects the certificate, so replace it: ${reason}`] as const];
    });
    return { ...faults, ...Object.fromEntries(refused) };
  }

  /** Returns the output of a start that failed. The process before it then goes on. */
  async #start(files: Files, { program, root, processes, signal }: Reload): Promise<string | undefined> {
    const digest = createHash("sha256")
      .update(JSON.stringify([program.stamp, ...files]))
      .digest("hex");
    const current = await processes.current();
    const running = current && (await readFile(join(current, digestFile), "utf8").catch(() => ""));
    if (running === digest && !(await processes.isOutdated())) return undefined;
    const directory = join(root, String((this.#number += 1)));
    try {
      await writeFiles(
        directory,
        new Map([...files, [digestFile, digest], [liveFile, `${this.#live?.join("\n") ?? ""}\n`]]),
      );
      const { isOk, output } = await start(program, directory, current && join(current, controlFile), signal);
      if (isOk) await processes.replace(directory);
      else await rm(directory, everything);
      if (isOk) this.#options.log.debug("the proxy has a new configuration", { number: this.#number });
      // The port may be in use by a process whose daemon died while it started.
      else if (current === undefined) await processes.adopt();
      return isOk ? undefined : output;
    } catch (error) {
      // The new process may run without answering.
      if (!signal.aborted) await processes.adopt();
      if ((await processes.current()) !== directory && !signal.aborted) await rm(directory, everything);
      throw error;
    } finally {
      await removeFiles(
        directory,
        [...files.keys()].filter((name) => name.endsWith(".pem")),
      );
    }
  }

  /** True: HAProxy refuses some of the certificates, and nothing else. */
  async #findRefused(set: SiteSet, facts: ProxyFacts, { program, root, signal }: Reload): Promise<boolean> {
    const directory = join(root, "check");
    const alerts = new Map<ProxyCertificate | undefined, string>();
    const accepts = async (certificates: readonly ProxyCertificate[]): Promise<boolean> => {
      const ids = new Set(certificates.map(({ id }) => id));
      const sites = set.sites.filter(({ certificateId }) => ids.has(certificateId));
      try {
        await writeFiles(directory, proxyFiles({ ...set, sites, certificates }, facts));
        const { isOk, output } = await check(program, directory, signal);
        alerts.set(certificates[0], alertOf(output).replace(/^parsing .*? : /, ""));
        return isOk;
      } finally {
        await rm(directory, everything);
      }
    };
    const refused = (await accepts([])) ? await refusedOf(set.certificates, accepts) : [];
    for (const each of refused) this.#refused.set(each.pem, alerts.get(each) ?? "");
    return refused.length > 0;
  }

  async #facts({ settings }: SiteSet, program: Program, root: string): Promise<ProxyFacts> {
    const chroot = process.geteuid?.() === 0 ? join(root, jailDirectory) : undefined;
    await makeDirectories(join(root, jailDirectory));
    // The process must reach its socket whatever the daemon's umask is.
    await chmod(join(root, jailDirectory), 0o755);
    const addresses = this.#options.addresses ?? {
      listen: existsSync("/proc/net/if_inet6") ? ["0.0.0.0", "::"] : ["0.0.0.0"],
      ...sitePorts,
      balancer: balancerAddress,
      source: uplinkAddress,
    };
    const placeholder = await placeholderIn(join(root, placeholderFile));
    const { capacity = capacityOf(program, settings?.fitsMemory), reuseRate } = this.#options;
    return {
      ...program,
      ...capacity,
      ...addresses,
      ...(this.#isClosed && { listen: [] }),
      chroot,
      placeholder,
      reuseRate,
    };
  }
}

type Files = ReadonlyMap<string, string>;

interface Reload {
  readonly program: Program;
  readonly root: string;
  readonly processes: Processes;
  readonly signal: AbortSignal;
}

const everything = { recursive: true, force: true } as const;
