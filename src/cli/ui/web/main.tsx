// The frame around the pages: navigation, the state of the connection, and the keys.

import { render } from "preact";
import { useEffect } from "preact/hooks";
import { identityText } from "../rights.ts";
import { clockTime } from "./format.ts";
import { AuditPage } from "./pages/audit.tsx";
import { BackupsPage } from "./pages/backups.tsx";
import { ClusterPage } from "./pages/cluster.tsx";
import { EventsPage } from "./pages/events.tsx";
import { NetworksPage } from "./pages/networks.tsx";
import { NodePage } from "./pages/node.tsx";
import { PayloadPage, PayloadsPage } from "./pages/payloads.tsx";
import { RemovedPage } from "./pages/removed.tsx";
import { ServicePage } from "./pages/service.tsx";
import { ServicesPage } from "./pages/services.tsx";
import { SitePage } from "./pages/site.tsx";
import { SitesPage } from "./pages/sites.tsx";
import { StacksPage } from "./pages/stacks.tsx";
import { UsagePage } from "./pages/usage.tsx";
import { VolumesPage } from "./pages/volumes.tsx";
import { Empty, PageHead, Sentence, Status } from "./parts/basics.tsx";
import { type Route, useRoute } from "./route.ts";
import { type Session, useSession } from "./server.ts";

const sections = [
  { title: "Cluster", key: "1", pages: ["", "node"] },
  { title: "Services", key: "2", pages: ["services", "service"] },
  { title: "Stacks", key: "3", pages: ["stacks"] },
  { title: "Sites", key: "w", pages: ["sites", "site"] },
  { title: "Events", key: "4", pages: ["events"] },
  { title: "Volumes", key: "5", pages: ["volumes"] },
  { title: "Backups", key: "b", pages: ["backups"] },
  { title: "Usage", key: "u", pages: ["usage"] },
  { title: "Networks", key: "6", pages: ["networks"] },
  { title: "Secrets", key: "7", pages: ["secrets", "secret"] },
  { title: "Configs", key: "8", pages: ["configs", "config"] },
  { title: "Audit", key: "9", pages: ["audit"], needsAdmin: true },
];

function App() {
  const session = useSession();
  const route = useRoute();
  const { atMs, stale } = session.board;
  const { identity } = session;
  const allowsChanges = session.allowsChanges && identity?.Role !== "viewer";
  const shown = sections.filter(({ needsAdmin }) => !needsAdmin || identity?.Role === "admin");
  useEffect(() => {
    document.querySelector(".top [aria-current=true]")?.scrollIntoView({ inline: "center", block: "nearest" });
    scrollTo(0, 0);
    document.querySelector("main")?.focus({ preventScroll: true });
  }, [route.page, route.id]);
  return (
    <>
      <header class="top">
        <a class="brand" href="#/" aria-label="Skep">
          <img src="icon.svg" alt="" width="24" height="24" />
          <span>Skep</span>
        </a>
        <nav class="tabs" aria-label="Pages">
          {shown.map(({ title, key, pages }) => (
            <a
              href={`#/${pages[0]}`}
              aria-current={pages.includes(route.page === "removed" ? route.tab : route.page)}
              title={`Key ${key}`}
            >
              {title}
            </a>
          ))}
        </nav>
        {identity && (
          <span class="tag clip identity" title={identityText(identity)}>
            {identityText(identity)}
          </span>
        )}
        {atMs > 0 && <span class="tag wide">{allowsChanges ? "Changes allowed" : "Read-only"}</span>}
        {atMs > 0 && <Status health={stale ? "warning" : "ok"}>{stale ? "Stale" : "Live"}</Status>}
      </header>
      {stale && (
        <p class="banner warning" role="alert">
          <b>This view may be out of date.</b> <Sentence text={stale} />{" "}
          {atMs > 0 && `Last updated at ${clockTime(atMs)}.`}
        </p>
      )}
      <main tabIndex={-1} class={stale && "stale"}>
        {atMs > 0 && <Page key={`${route.page}/${route.id}`} session={session} route={route} />}
      </main>
    </>
  );
}

function Page({ session, route: { page, id, tab } }: { session: Session; route: Route }) {
  const { board } = session;
  const service = board.services.get(id);
  const node = board.nodes.get(id);
  if (page === "") return <ClusterPage board={board} />;
  if (page === "services") return <ServicesPage board={board} />;
  if (page === "stacks") return <StacksPage board={board} />;
  if (page === "volumes") return <VolumesPage board={board} />;
  if (page === "sites") return <SitesPage board={board} />;
  if (page === "site" && service) return <SitePage {...session} service={service} />;
  if (page === "backups") return <BackupsPage board={board} />;
  if (page === "usage") return <UsagePage />;
  if (page === "events") return <EventsPage board={board} />;
  if (page === "networks") return <NetworksPage board={board} />;
  if (page === "secrets") return <PayloadsPage board={board} kind="secret" />;
  if (page === "configs") return <PayloadsPage board={board} kind="config" />;
  if (page === "secret" || page === "config") return <PayloadPage board={board} kind={page} name={id} />;
  if (page === "audit") return <AuditPage board={board} />;
  if (page === "service" && service) return <ServicePage {...session} service={service} tab={tab} />;
  if (page === "node" && node) return <NodePage {...session} node={node} />;
  if (page === "removed" && /^\w[\w.-]*$/.test(id) && (tab === "service" || tab === "site" || tab === "node"))
    return <RemovedPage key={tab} {...session} type={tab} id={id} />;
  return (
    <>
      <PageHead title="Not found" />
      <Empty>This page or object does not exist. It may have been removed.</Empty>
    </>
  );
}

function onKey(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (document.querySelector("input:not([type=checkbox]):focus, dialog[open]")) return;
  document.querySelectorAll<HTMLElement>(".top .tabs a")[sections.findIndex(({ key }) => key === event.key)]?.click();
  if (event.key !== "/") return;
  event.preventDefault();
  document.querySelector<HTMLElement>("input[type=search]")?.focus();
}

addEventListener("keydown", onKey);
render(<App />, document.body);
