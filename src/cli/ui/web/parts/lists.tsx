// Filters a list, and shows a long list in steps.

import { useState } from "preact/hooks";
import { setParams, useRoute } from "../route.ts";

export function useFilter(label: string) {
  const text = useRoute().params.get("filter") ?? "";
  const query = text.trim().toLowerCase();
  return {
    query,
    matches: (...texts: readonly string[]) => query === "" || texts.some((each) => each.toLowerCase().includes(query)),
    input: (
      <label class="filter">
        <input
          type="search"
          aria-label={label}
          placeholder={label}
          value={text}
          onInput={(event) => setParams({ filter: event.currentTarget.value })}
        />
        {text === "" && <kbd class="wide">/</kbd>}
      </label>
    ),
  };
}

/** Returns whether the box is checked, and the box. `name` is its parameter in the address. */
export function useCheck(name: string, label: string) {
  const isChecked = useRoute().params.has(name);
  const box = (
    <label class="check">
      <input type="checkbox" checked={isChecked} onChange={() => setParams({ [name]: isChecked ? "" : "1" })} /> {label}
    </label>
  );
  return [isChecked, box] as const;
}

const step = 100;

/** Returns the rows to show, and a button if there are more. */
export function useLimit<Row>(rows: readonly Row[], first: number) {
  const [limit, setLimit] = useState(first);
  const left = rows.length - limit;
  const more = left > 0 && (
    <button type="button" class="more" onClick={() => setLimit(limit + step)}>
      Show {left > step ? `${step} of ${left}` : left} more
    </button>
  );
  return [rows.slice(0, limit), more] as const;
}
