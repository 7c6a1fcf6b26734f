// One service: its rollout, the reasons why tasks wait, and tabs for the details.

import type { ExplainedWait, PastUsage, ServiceOverview } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { serviceHealth } from "../../../board/health.ts";
import { routesOf } from "../../../board/sites.ts";
import { entrances } from "../../../commands/ports.ts";
import { dataLines } from "../../../explain/data-text.ts";
import { familiarImage } from "../../../registry/image-names.ts";
import { capitalize } from "../../../words.ts";
import { manages, readsLogs } from "../../rights.ts";
import { taskFigures } from "../figures.ts";
import { replicas, serviceState } from "../format.ts";
import { Empty, PageHead, Sentence, Status } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change.tsx";
import { Notes } from "../parts/notes.tsx";
import { ProblemCard } from "../parts/problem.tsx";
import { activeRollout, Rollout } from "../parts/rollout.tsx";
import { Runs } from "../parts/runs.tsx";
import { SiteTable } from "../parts/site-table.tsx";
import { TaskTable } from "../parts/task-table.tsx";
import { Timeline } from "../parts/timeline.tsx";
import { linkTo } from "../route.ts";
import type { Session } from "../server.ts";
import { serviceCards } from "../service-cards.ts";
import { ServiceLog } from "./service-log.tsx";
import { ServiceSpecs } from "./service-specs.tsx";

const tabs = ["", "history", "log", "configuration"];

export function ServicePage({ service, tab, ...session }: Session & { service: ServiceOverview; tab: string }) {
  const { board, allowsChanges, identity } = session;
  const { ID, Name, Image, Mode, Revision } = service;
  const health = serviceHealth(service);
  const isManaged = manages(identity, service.Stack);
  const showsLog = readsLogs(identity, service.Stack);
  const about = [
    familiarImage(Image),
    `${replicas(service)} tasks`,
    Mode,
    `revision ${Revision}`,
    ...entrances(service),
  ];
  return (
    <>
      <PageHead
        title={Name}
        status={<Status health={health}>{serviceState(service, health)}</Status>}
        about={about.join(" · ")}
      >
        {allowsChanges && isManaged && <Changes service={service} />}
      </PageHead>
      <Rollout service={service} />
      <Reasons board={board} service={service} />
      <nav class="tabs" aria-label="Service">
        {tabs
          .filter((each) => showsLog || each !== "log")
          .map((each) => (
            <a href={`${linkTo("service", ID)}/${each}`} aria-current={each === tab}>
              {capitalize(each || "overview")}
            </a>
          ))}
      </nav>
      {tab === "" && <SiteTable routes={routesOf(board, ID)} nowMs={board.atMs} />}
      {tab === "" && (
        <Timeline
          session={session}
          title="Usage"
          path={`services/${ID}`}
          site={service.URLs?.length ? ID : undefined}
          groups={(history: PastUsage) => [{ figures: taskFigures(history) }]}
        />
      )}
      {tab === "" && service.Explanation.Job?.Schedule && <Runs service={service} nowMs={board.atMs} />}
      {tab === "" && <TaskTable board={board} owner={ID} />}
      {tab === "log" &&
        (showsLog ? <ServiceLog board={board} id={ID} /> : <Empty>Your role cannot read this log.</Empty>)}
      {(tab === "history" || tab === "configuration") && <ServiceSpecs board={board} service={service} tab={tab} />}
    </>
  );
}

function Changes({ service }: { service: ServiceOverview }) {
  const { Job, Desired } = service.Explanation;
  return (
    <>
      {service.Mode.startsWith("replicated") && (
        <ChangeButton kind="scale" of={service} value={`${Job?.Total ?? Desired}`} />
      )}
      <ChangeButton kind="image" of={service} value={familiarImage(service.Image)} />
      <ChangeButton kind={Job ? "run" : "restart"} of={service} />
      {service.Update?.Canary && <ChangeButton kind="promote" of={service} />}
      {service.PreviousRevision !== undefined && !Job && <ChangeButton kind="rollback" of={service} />}
    </>
  );
}

/** What is not as asked, and what the features did last. */
function Reasons({ board, service }: { board: Board; service: ServiceOverview }) {
  const { Update, Revision, Explanation } = service;
  const { problems, details } = serviceCards(board, service, activeRollout(service) !== undefined);
  const told = problems.flatMap(({ title, reasons }) => [title, ...reasons]).join(" ");
  // Tasks of two revisions wait separately, but the nodes often refuse them for the same reasons.
  const distinct = new Map(Explanation.Waits.map((wait) => [JSON.stringify(wait.Nodes), wait]));
  return (
    <>
      {Update?.State === "rollback_completed" && !problems.some(({ code }) => code === "update-rolled-back") && (
        <p class="note idle">
          Rolled back to revision {Revision}: {Update.Message}.
        </p>
      )}
      {Explanation.Data &&
        dataLines(Explanation.Data).map((text, at) => (
          <p class={at === 0 ? "note idle" : "note warning"}>
            <Sentence text={text} />
          </p>
        ))}
      {details && (
        <ProblemCard problem={details}>
          {[...distinct.values()].map((wait) => (
            <Refusals wait={wait} />
          ))}
        </ProblemCard>
      )}
      {problems.map((problem) => (
        <ProblemCard problem={problem} />
      ))}
      <Notes service={service} told={told} nowMs={board.atMs} />
    </>
  );
}

function Refusals({ wait: { Nodes = [], NodesLeftOut = 0 } }: { wait: ExplainedWait }) {
  if (Nodes.length === 0) return null;
  return (
    <ul class="card list refusals">
      {Nodes.map(({ ID, Hostname, Checks }) => {
        const refusals = Checks.filter(({ Passes }) => !Passes).map(({ Filter, Says }) => `${Filter}: ${Says}`);
        return (
          <li key={ID}>
            <a class="name clip" href={linkTo("node", ID)}>
              {Hostname}
            </a>
            <span class="long grow">{refusals.join(" · ") || "can run the task"}</span>
          </li>
        );
      })}
      {NodesLeftOut > 0 && <li class="muted">and {NodesLeftOut} more</li>}
    </ul>
  );
}
