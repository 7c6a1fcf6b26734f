// The result of a check, and its text.
import { escapeControls, listSome, plural } from "../../base/index.ts";
import { alignTable } from "../table.ts";

type Check =
  | "access"
  | "engine"
  | "programs"
  | "kernel"
  | "ports"
  | "mtu"
  | "firewall"
  | "sites"
  | "clock"
  | "disk"
  | "routes"
  | "snapshots"
  | "swarm";

export interface Diagnostic {
  readonly Host: string;
  readonly Check: Check;
  /** Names the kind of finding for scripts, such as `tcp-blocked`. It is `ok` for a check that passed. */
  readonly Code: string;
  /** `failure`: Skep does not work as it should. `warning`: it may not, or the check could not tell. */
  readonly Severity: "ok" | "warning" | "failure";
  readonly Message: string;
  /** Each warning and failure has one. */
  readonly Remedy?: string;
  /** When a problem of the leader's list began. */
  readonly Since?: string;
}

/** What a rule says. Its caller knows the host and the check. */
export type CheckResult = Omit<Diagnostic, "Host" | "Check">;

export function ok(Message: string): CheckResult {
  return { Code: "ok", Severity: "ok", Message };
}

export function warning(Code: string, Message: string, Remedy: string): CheckResult {
  return { Code, Severity: "warning", Message, Remedy };
}

export function failure(Code: string, Message: string, Remedy: string): CheckResult {
  return { Code, Severity: "failure", Message, Remedy };
}

export function orOk(problems: readonly CheckResult[], message: string): readonly CheckResult[] {
  return problems.length > 0 ? problems : [ok(message)];
}

const namesShownMax = 5;

export function someOf(names: readonly string[]): string {
  return listSome([...new Set(names)], namesShownMax);
}

export function hasFailure(findings: readonly Diagnostic[]): boolean {
  return findings.some(({ Severity }) => Severity === "failure");
}

/** A table with each remedy below its finding. The texts come from hosts, so control characters are escaped. */
export function findingsText(findings: readonly Diagnostic[]): string {
  const row = (...cells: readonly string[]): string =>
    cells.map((cell) => escapeControls(cell.replace(/\s+/g, " "))).join("\t");
  const rows = findings.flatMap(({ Host, Check, Severity, Message, Remedy }) => [
    row(Host, Check, Severity === "ok" ? "ok" : Severity.toUpperCase(), Message),
    ...(Remedy === undefined ? [] : [row("", "", "", `Remedy: ${Remedy}`)]),
  ]);
  return rows.length === 0 ? "" : alignTable(["HOST\tCHECK\tRESULT\tDETAILS", ...rows]);
}

export function summaryText(findings: readonly Diagnostic[]): string {
  const count = (severity: string): string =>
    plural(findings.filter(({ Severity }) => Severity === severity).length, severity);
  return `${count("failure")}, ${count("warning")}. Nothing was changed.\n`;
}
