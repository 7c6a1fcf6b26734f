// The top-level `jobs`. Each becomes a service: a cron job if it has a schedule, and otherwise one that only runs by name.
import { refuse } from "../messages.ts";
import { jobs as jobsShape } from "../schema/project.ts";
import { type Context, expand } from "../schema/shape.ts";
import { child, entriesOf, itemsOf, mapping, type Tree, textAt, toTree, withKeys } from "../tree.ts";

/** Holds the job's name. It is an extension, so that a printed project still has it (Y4). */
const jobKey = "x-skep-job";

export function withJobsAsServices(document: Tree, context: Context): Tree {
  const jobs = child(document, "jobs");
  if (jobs === undefined) return document;
  const services = child(document, "services") ?? mapping(jobs.place);
  const converted = entriesOf(expand(jobsShape, jobs, context)).map(([key, job]) => {
    if (child(services, key)) refuse(job.place, "a service has the same name. Rename one of the two.");
    const [schedule, second] = itemsOf(child(child(job, "triggers"), "schedule"));
    if (second) refuse(second.place, "a job can have only one schedule. Add a job for each.");
    const deploy = {
      mode: "replicated-job",
      restart_policy: { condition: "none" },
      labels: schedule && cronLabels(schedule),
    };
    const own = { triggers: undefined, deploy: toTree(job.place, deploy), [jobKey]: toTree(job.place, key) };
    return [key, withKeys(child(jobs, key) ?? job, own)];
  });
  return withKeys(document, { jobs: undefined, services: withKeys(services, Object.fromEntries(converted)) });
}

function cronLabels(schedule: Tree) {
  return {
    "skep.cron": textAt(schedule, "cron"),
    "skep.cron.timezone": textAt(schedule, "timezone"),
    "skep.cron.overlap": textAt(schedule, "concurrency") === "queue" ? "queue" : undefined,
    // How late a missed run may still start: within a minute for `skip`, and otherwise within a year.
    "skep.cron.deadline": textAt(schedule, "missed_fires") === "skip" ? "1m" : "8760h",
  };
}

/** Undefined for a service, and for a job with a schedule. */
export function manualJobName(service: Tree): string | undefined {
  return child(child(child(service, "deploy"), "labels"), "skep.cron") ? undefined : textAt(service, jobKey);
}
