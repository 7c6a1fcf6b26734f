// A button for a change. Its dialog asks for the value and shows the plan. Only then can the change be applied.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../../base/index.ts";
import type { Change } from "../../../board/changes.ts";
import type { PlanMessage } from "../../messages.ts";
import { call } from "../server.ts";
import { Failure, Sentence } from "./basics.tsx";

const words: Readonly<Record<Change["kind"], { readonly verb: string; readonly field?: string }>> = {
  scale: { verb: "Scale", field: "Replicas" },
  image: { verb: "Update", field: "Image" },
  restart: { verb: "Restart" },
  rollback: { verb: "Roll back" },
  promote: { verb: "Promote" },
  run: { verb: "Run now" },
  drain: { verb: "Drain" },
  activate: { verb: "Activate" },
};

interface Props {
  kind: Change["kind"];
  of: { readonly ID: string; readonly Name: string };
  /** The present value of the field. */
  value?: string;
}

export function ChangeButton(props: Props) {
  // The dialog keeps the change that it was opened for, also when the dashboard changes meanwhile.
  const [opened, setOpened] = useState<Props>();
  return (
    <>
      <button type="button" onClick={() => setOpened(props)}>
        {words[props.kind].verb}
      </button>
      {opened && <ChangeDialog {...opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

interface Step {
  readonly isBusy?: boolean;
  readonly planned?: PlanMessage;
  readonly error?: string;
  /** The change was applied, with these warnings. */
  readonly warnings?: readonly string[];
}

function ChangeDialog({ kind, of, value: present = "", onClose }: Props & { onClose: () => void }) {
  const { verb, field } = words[kind];
  const dialog = useRef<HTMLDialogElement>(null);
  const [value, setValue] = useState(present);
  const [{ isBusy = false, planned, error, warnings }, setStep] = useState<Step>({});
  const close = (): void => dialog.current?.close();
  const run = (work: () => Promise<Step>): void => {
    if (isBusy) return;
    setStep((step) => ({ ...step, isBusy: true }));
    work().then(setStep, (failure: unknown) => setStep({ error: messageOf(failure) }));
  };
  const plan = (event?: Event): void => {
    event?.preventDefault();
    run(async () => ({ planned: await call<PlanMessage>("plans", { kind, id: of.ID, value }) }));
  };
  const apply = async (): Promise<Step> => {
    const answer = await call<readonly string[]>(`plans/${planned?.id}/apply`, {});
    if (answer.length === 0) close();
    return { warnings: answer };
  };
  const edit = (text: string): void => {
    setValue(text);
    setStep({});
  };
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector("input")?.select();
    if (field === undefined) plan();
  }, []);
  return (
    <dialog ref={dialog} class="card" aria-labelledby="change" aria-busy={isBusy} onClose={onClose}>
      <h2 id="change" class="clip">
        {kind === "run" ? `Run ${of.Name} now` : `${verb} ${of.Name}`}
      </h2>
      {field && (
        <form onSubmit={plan}>
          <label>
            {field}
            <input
              value={value}
              readOnly={isBusy}
              spellcheck={false}
              autocapitalize="off"
              inputMode={kind === "scale" ? "numeric" : "text"}
              onInput={(event) => edit(event.currentTarget.value)}
            />
          </label>
          <button type="submit">Show plan</button>
        </form>
      )}
      <div class="plan" aria-live="polite">
        {planned?.plan.map((line) => (
          <p class={`long ${styleOf(line)}`}>{line.startsWith(" ") ? line.trim() : <Sentence text={line} />}</p>
        ))}
        {warnings?.map((warning) => (
          <p class="note warning">The change was applied. {warning}</p>
        ))}
        <Failure text={error} />
        {isBusy && !planned && <p class="muted">Planning…</p>}
      </div>
      <div class="actions">
        {error && field === undefined && (
          <button type="button" onClick={plan}>
            Show plan
          </button>
        )}
        <button type="button" onClick={close}>
          {warnings ? "Close" : "Cancel"}
        </button>
        <button type="button" class="primary" disabled={!planned || isBusy} onClick={() => run(apply)}>
          Apply
        </button>
      </div>
    </dialog>
  );
}

function styleOf(line: string): string {
  if (line.startsWith("WARNING")) return "note warning";
  return line.startsWith(" ") ? "note mono idle" : "";
}
