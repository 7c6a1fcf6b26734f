// The small parts that all pages use.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import type { Health } from "../../../board/board.ts";
import { parseTimeMs } from "../../../words.ts";
import { ago, dateTimeText, errorText, withLocalTimes } from "../format.ts";

interface Parent {
  children?: ComponentChildren;
}

export function PageHead(props: Parent & { title: string; status?: ComponentChildren; about?: string }) {
  const { title, status, about, children } = props;
  useEffect(() => {
    document.title = `${title} · Skep`;
  }, [title]);
  return (
    <div class="page-head">
      <div>
        <div class="row">
          <h1 class="clip">{title}</h1>
          {status}
        </div>
        {about && <p class="muted clamp">{about}</p>}
      </div>
      {children && <div class="actions">{children}</div>}
    </div>
  );
}

export function Section({ title, aside, children }: Parent & { title: string; aside?: ComponentChildren }) {
  return (
    <section>
      <div class="section-head">
        <h2 class="clip">{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

/** Shows a health as an icon. Each health has a shape of its own, so that colour is not needed. */
export function Mark({ health }: { health: Health }) {
  return <i class={`mark ${health}`} role="img" aria-label={health} />;
}

export function Status({ health, children }: Parent & { health: Health }) {
  return (
    <span class={`status ${health}`}>
      <i class={`mark ${health}`} />
      {children}
    </span>
  );
}

export function Empty({ children }: Parent) {
  return <p class="card empty">{children}</p>;
}

/** The daemon's refusal or error, if there is one. */
export function Failure({ text }: { text: string | undefined }) {
  if (text === undefined) return null;
  return (
    <p class="long note failed" role="alert">
      <Sentence text={errorText(text)} />
    </p>
  );
}

/** Says what a chart or a list lacks. */
export function Notices({ texts }: { texts: readonly string[] }) {
  return texts.length === 0 ? null : (
    <p class="long note idle muted">
      <Sentence text={texts.join("\n")} />
    </p>
  );
}

/** Leaves out the section if there are no facts. */
export function Facts({ title, facts }: { title: string; facts: readonly (readonly [string, string])[] }) {
  if (facts.length === 0) return null;
  return (
    <Section title={title}>
      <dl class="card facts">
        {facts.map(([name, value]) => (
          <div>
            <dt class="long">{name}</dt>
            <dd class="long">{value}</dd>
          </div>
        ))}
      </dl>
    </Section>
  );
}

/** How long ago a time was. Its tooltip has the time itself. */
export function Age({ of, nowMs }: { of: string | number; nowMs: number }) {
  const atMs = typeof of === "string" ? parseTimeMs(of) : of;
  return <span title={dateTimeText(atMs)}>{ago(atMs, nowMs)}</span>;
}

/** Shows the quoted commands in a sentence as code, and the times outside them in the browser's time zone. */
export function Sentence({ text }: { text: string }) {
  return (
    <>{text.split(/'(skep [^']*)'/).map((part, at) => (at % 2 === 1 ? <code>{part}</code> : withLocalTimes(part)))}</>
  );
}
