// The progress of an update or a rollback.

import type { ServiceOverview, UpdateExplanation } from "../../../../docker/index.ts";
import { capitalize } from "../../../words.ts";
import { updateStates } from "../format.ts";
import { linkTo } from "../route.ts";
import { Mark, Sentence } from "./basics.tsx";
import { Share } from "./resources.tsx";

/** Undefined unless an update or a rollback is under way or paused. */
export function activeRollout({ Explanation: { Update } }: ServiceOverview): UpdateExplanation | undefined {
  return Update && Update.State in updateStates ? Update : undefined;
}

export function Rollout({ service }: { service: ServiceOverview }) {
  const rollout = activeRollout(service);
  if (rollout === undefined) return null;
  const { State, Message, Total, Done, Failed, Canaries, Next } = rollout;
  const health = State.endsWith("paused") && Canaries === undefined ? "warning" : "busy";
  const title = Canaries === undefined ? updateStates[State]?.toLowerCase() : "canary update";
  return (
    <article class="card tile">
      <div class="row">
        <Mark health={health} />
        <a class="name clamp grow" href={linkTo("service", service.ID)}>
          {service.Name}: {title} (revision {service.Revision})
        </a>
        <span class="muted">
          {Done} of {Total} done{Failed > 0 && `, ${Failed} failed`}
        </span>
      </div>
      <div class="meter">
        <Share kind={health} part={Done} whole={Total} />
      </div>
      <p class="muted long">
        <Sentence text={`${capitalize(Message)}. Next: ${Next}.`} />
      </p>
    </article>
  );
}
