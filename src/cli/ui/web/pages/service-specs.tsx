// The specs of a service: the differences between its revisions, and its present configuration.

import type { ServiceOverview, ServiceSpec } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { familiarImage } from "../../../registry/image-names.ts";
import type { ServiceDetails } from "../../messages.ts";
import { bytes, cores } from "../format.ts";
import { Age, Facts, Failure } from "../parts/basics.tsx";
import { useFetch } from "../server.ts";

export function ServiceSpecs({
  board,
  service,
  tab,
}: {
  board: Board;
  service: ServiceOverview;
  tab: "history" | "configuration";
}) {
  const { value, error } = useFetch<ServiceDetails>(
    `services/${service.ID}/details`,
    `${service.Revision} ${board.stale}`,
  );
  if (error) return <Failure text={error} />;
  if (value?.spec === undefined) return null;
  if (tab === "configuration") return <Configuration board={board} service={service} spec={value.spec} />;
  return (
    <ol class="history">
      {value.revisions.map((each) => (
        <Revision key={each.Number} revision={each} nowMs={board.atMs} />
      ))}
    </ol>
  );
}

function Revision({ revision, nowMs }: { revision: ServiceDetails["revisions"][number]; nowMs: number }) {
  const { Current, Previous, CreatedAt, Image, Changes, changes } = revision;
  return (
    <li class="card">
      <div class="row">
        <b>Revision {revision.Number}</b>
        {(Current || Previous) && <span class="tag">{Current ? "Current" : "Previous"}</span>}
        {revision.Author && <span class="muted clip">by {revision.Author}</span>}
        <time class="muted">
          <Age of={CreatedAt} nowMs={nowMs} />
        </time>
      </div>
      {Changes === undefined && <p class="muted long">The oldest stored revision, with {familiarImage(Image)}.</p>}
      {/* A hidden value shows no difference below, so the changed parts are named here. */}
      {Changes !== undefined && Changes.length > 0 && <p class="muted long">Changed: {Changes.join(", ")}</p>}
      <dl class="facts">
        {changes.map(({ name, removed, added }) => (
          <div>
            <dt class="long">{name}</dt>
            <dd class="mono">
              {removed.map((text) => (
                <del class="long note failed">{text}</del>
              ))}
              {added.map((text) => (
                <ins class="long note ok">{text}</ins>
              ))}
            </dd>
          </div>
        ))}
      </dl>
    </li>
  );
}

function Configuration({ board, service, spec }: { board: Board; service: ServiceOverview; spec: ServiceSpec }) {
  const { Placement, Resources } = spec.TaskTemplate;
  const container = spec.TaskTemplate.ContainerSpec ?? {};
  const general = {
    ID: service.ID,
    Image: service.Image,
    Command: [...(container.Command ?? []), ...(container.Args ?? [])].join(" "),
    Networks: service.NetworkIDs.flatMap((id) => board.networks.get(id)?.Name ?? []).join(", "),
    Constraints: Placement?.Constraints?.join("\n") ?? "",
    Reservations: amounts(Resources?.Reservations ?? {}),
    Limits: amounts(Resources?.Limits ?? {}),
    Mounts: container.Mounts?.map(({ Source, Type, Target }) => `${Source ?? Type} → ${Target}`).join("\n") ?? "",
    Secrets: container.Secrets?.map(({ SecretName }) => SecretName).join(", ") ?? "",
    Configs: container.Configs?.map(({ ConfigName }) => ConfigName).join(", ") ?? "",
  };
  const environment = (container.Env ?? []).map((entry) => {
    const [name = "", ...value] = entry.split("=");
    return [name, value.join("=")] as const;
  });
  return (
    <>
      <Facts title="General" facts={Object.entries(general).filter(([, text]) => text !== "")} />
      <Facts title="Environment" facts={environment} />
      <Facts title="Labels" facts={Object.entries(spec.Labels ?? {})} />
      <Facts title="Container labels" facts={Object.entries(container.Labels ?? {})} />
    </>
  );
}

function amounts({ NanoCPUs = 0, MemoryBytes = 0 }): string {
  return [NanoCPUs && cores(NanoCPUs), MemoryBytes && bytes(MemoryBytes)].filter(Boolean).join(", ");
}
