// `skep job logs`: the output of one run, task after task.
import type { Task } from "../../../docker/index.ts";
import { filtersParam } from "../../client.ts";
import { verb } from "../../command.ts";
import { CliError, forEach } from "../../errors.ts";
import { parseTimeMs } from "../../words.ts";
import { logs as serviceLogs } from "../service/logs.ts";
import { logFlags } from "../service/shared-flags.ts";
import { readHistory } from "./history.ts";

const { follow: _, failed: __, ...flags } = logFlags;

export const logs = verb({
  name: "logs",
  use: "[OPTIONS] JOB [RUN]",
  about: "Fetch the logs of a job run (default: the latest run)",
  args: { min: 1, max: 2 },
  offers: { names: ["service"] },
  laterOffers: { words: [] },
  flags,
  async run(invocation) {
    const { args, client } = invocation;
    const [name = "", asked] = args;
    const { ID, Runs } = await readHistory(name, client);
    const kept = Runs.flatMap((run) => run.Number ?? []);
    if (kept.length === 0) throw new CliError(`${name} has not run yet`);
    const number = kept.find((each) => asked === undefined || String(each) === asked);
    if (number === undefined)
      throw new CliError(`run ${asked} of ${name} is not in the job's history; available runs: ${kept.join(", ")}`);
    const all = await client.get<readonly Task[]>("/tasks", { query: { filters: filtersParam({ service: [ID] }) } });
    const tasks = all
      .filter(
        ({ JobIteration, Status }) => (JobIteration?.Index ?? 0) === number && Status.ContainerStatus?.ContainerID,
      )
      .sort((a, b) => parseTimeMs(a.CreatedAt) - parseTimeMs(b.CreatedAt));
    if (tasks.length === 0) throw new CliError(`run ${number} of ${name} has no container, so it has no logs`);
    await forEach(
      tasks.map((task) => task.ID),
      async (id) => {
        await serviceLogs.run({ ...invocation, args: [id] });
      },
    );
  },
});
