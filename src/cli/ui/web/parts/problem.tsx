// Says what is not as asked, why, and what would help.

import type { ComponentChildren } from "preact";
import type { Problem } from "../../../board/health.ts";
import { linkTo } from "../route.ts";
import { Mark, Sentence } from "./basics.tsx";

/** Shows one problem. A short card has only the first reason and the first help. */
export function ProblemCard({
  problem,
  isShort,
  children,
}: {
  problem: Problem;
  isShort?: boolean;
  children?: ComponentChildren;
}) {
  const { kind, id, health, title, reasons, wouldHelp } = problem;
  const count = isShort ? 1 : undefined;
  return (
    <article class={`card problem ${health}`}>
      <div class="row">
        <Mark health={health} />
        <a class="name clamp" href={kind === "swarm" || kind === "registry" ? "#/" : linkTo(kind, id)}>
          <Sentence text={title} />
        </a>
      </div>
      {reasons.slice(0, count).map((text) => (
        <p class={isShort ? "clamp" : "long"}>
          <Sentence text={text} />
        </p>
      ))}
      {children}
      {wouldHelp.slice(0, count).map((text, at) => (
        <p class="long">
          <b>{at === 0 ? "Possible fix:" : "Or:"}</b> <Sentence text={text} />
        </p>
      ))}
    </article>
  );
}
