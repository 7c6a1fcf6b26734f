// Prints a plan, for `stack plan` and `compose --dry-run`.
import type { Plan, VolumeRecord } from "../../docker/index.ts";
import { adminSocketPhrase, dataName, jobRestartWarning } from "../../model/index.ts";
import { type Paint, paintFor } from "../colour.ts";
import type { CommandContext } from "../command.ts";
import { fetchVolumeRecords } from "../explain/node-plan.ts";
import { planLines } from "../explain/plan-text.ts";
import { warn } from "../io.ts";
import { withoutLogins } from "../words.ts";
import { rerunCause } from "./decide/draft.ts";
import { type Operation, type ProjectPlan, serviceOperations } from "./decide/operations.ts";
import type { PlannedBuild } from "./prepare/builds.ts";
import { mountLine, type PlannedMount, withRetained } from "./prepare/mounts/describe.ts";
import { plannedPoint } from "./restore-point.ts";

interface Step {
  readonly Action: string;
  readonly Kind: string;
  readonly Name: string;
  readonly Notes: readonly string[];
  readonly Mounts?: readonly PlannedMount[] | undefined;
  readonly Plan?: Plan;
}

/** Prints the warnings that no step repeats, and returns the steps, both as values and as lines. */
export async function describePlan(plan: ProjectPlan, builds: readonly PlannedBuild[], { client, io }: CommandContext) {
  const repeated = serviceOperations(plan).flatMap(({ action, plan }) => (action === "keep" ? [] : plan.Warnings));
  warn(
    plan.warnings.filter((text) => !repeated.includes(text)),
    io,
  );
  const exists = plan.operations.some((each) =>
    each.type === "service" ? each.present : each.type === "remove service",
  );
  const records = exists ? await fetchVolumeRecords(client) : [];
  const built = new Set(builds.map(({ build }) => build.service));
  const saved = plan.takesPoint ? await plannedPoint(plan, built, client) : [];
  const steps = [
    ...builds.map(buildStep),
    ...saved.map((Name) => ({
      Action: "save",
      Kind: "volume",
      Name,
      Notes: ["a restore point, before the first new task that can reach it"],
    })),
    ...plan.operations.flatMap((each) => stepOf(each, records) ?? []),
  ];
  return {
    steps,
    lines: steps.flatMap((step) => stepLines(step, built.has(step.Name), paintFor(io))),
    isChange: steps.some(({ Action }) => Action !== "keep"),
  };
}

function buildStep({ build: { key, service, context }, platforms }: PlannedBuild): Step {
  const Notes = [
    `from ${withoutLogins(context)} for ${platforms.join(", ")}`,
    `${service} gets new tasks if the image changes, which is only known after the build`,
  ];
  return { Action: "build", Kind: "image", Name: key, Notes };
}

function stepOf(operation: Operation, records: readonly VolumeRecord[]): Step | undefined {
  const { name: Name, reasons } = operation;
  const step = (Action: string, Kind: string, notes: readonly string[] = []): Step => ({
    Action,
    Kind,
    Name,
    Notes: [...reasons, ...notes],
  });
  switch (operation.type) {
    case "record":
      return undefined;
    case "create network":
      return step("create", "network");
    case "create volume":
      return step("create", "volume");
    case "payload":
      return step(operation.action, operation.kind);
    case "leave service":
      return step("keep", "service");
    case "remove service":
      return step("remove", "service", dataNotes(Name, records));
    case "remove object":
      return step("remove", operation.kind);
    case "remove preview":
      return step("remove", "preview");
    case "delete volumes":
      return step("delete", "volumes");
    case "service": {
      const { action, goal, plan, present, mounts, hiddenVariables } = operation;
      const Mounts = withRetained(mounts, Name, records);
      const starts = action === "keep" && goal === "running" && present?.Stopped;
      return {
        ...step(starts ? "start" : action, "service", action === "keep" ? socketWarnings(plan) : []),
        ...(Mounts.length > 0 && { Mounts }),
        ...(action !== "keep" && goal !== "one-off" && { Plan: withoutValues(plan, hiddenVariables) }),
      };
    }
    default:
      return operation satisfies never;
  }
}

/** Picks the socket warnings. A service that stays as it is gets no plan, but its admin socket is still named. */
function socketWarnings({ Warnings }: Plan): readonly string[] {
  return Warnings.filter((text) => text.includes(adminSocketPhrase)).map((text) => `WARNING: ${text}`);
}

/**
 * Hides the values of the variables that change only because `docker stack deploy` read the file differently. They
 * often are passwords with quotes.
 */
function withoutValues(plan: Plan, names: ReadonlySet<string> | undefined): Plan {
  const hidden = (lines: unknown, word: string): readonly string[] =>
    ((lines ?? []) as readonly string[]).map((line) => {
      const [name = ""] = line.split("=", 1);
      return names?.has(name) ? `${name}=(${word})` : line;
    });
  const Changes = plan.Changes.map((change) =>
    names && change.Field === "TaskTemplate.ContainerSpec.Env"
      ? { ...change, Old: hidden(change.Old, "old"), New: hidden(change.New, "new") }
      : change,
  );
  return { ...plan, Changes };
}

function dataNotes(service: string, records: readonly VolumeRecord[]): readonly string[] {
  return records.flatMap(({ Name, Home, Services }) =>
    Home && Services.includes(service) ? `the ${dataName(Name)} stays on ${Home.Hostname}` : [],
  );
}

function stepLines(
  { Action, Kind, Name, Notes, Mounts = [], Plan }: Step,
  isBuilt: boolean,
  paint: Paint,
): readonly string[] {
  // Every `compose up` reruns a finished job, so the rerun needs no warning.
  const isNews = (warning: string) => warning !== jobRestartWarning || !Notes.includes(rerunCause);
  const details = [
    ...[...Notes, ...Mounts.map((mount) => mountLine(mount))].map((note) => `  ${note}`),
    ...(Plan ? planLines({ ...Plan, Warnings: Plan.Warnings.filter(isNews), isBuilt }, paint) : []),
  ];
  return [`${Action} ${Kind} ${Name}`, ...details.filter(Boolean).map((line) => `  ${line}`)];
}
