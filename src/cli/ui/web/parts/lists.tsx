// Filters a list, and shows a long list in steps.

import { useState } from "preact/hooks";

export function useFilter(label: string) {
  const [text, setText] = useState("");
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
          onInput={(event) => setText(event.currentTarget.value)}
        />
        {text === "" && <kbd class="wide">/</kbd>}
      </label>
    ),
  };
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
