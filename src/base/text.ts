// Small pieces of English, and comparisons of texts.

/** `1 task`, `2 tasks` */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** `a, b and 7 more`: the first `max` names, of `total` in all. */
export function listSome(names: readonly string[], max: number, total = names.length): string {
  const shown = names.slice(0, max);
  return shown.join(", ") + (total > shown.length ? ` and ${total - shown.length} more` : "");
}

/** `a; b; and 7 more`, for texts that may have commas. */
export function listSomeClauses(clauses: readonly string[], max: number): string {
  return [...clauses.slice(0, max), ...(clauses.length > max ? [`and ${clauses.length - max} more`] : [])].join("; ");
}

/** The first `max` messages, and then one that counts the others. `noun`: what each message is, in the plural. */
export function firstMessages(messages: readonly string[], max: number, noun: string): readonly string[] {
  // The count would take the place of the only message that it stands for.
  if (messages.length <= max + 1) return messages;
  return [...messages.slice(0, max), `${messages.length - max} more ${noun} are not shown.`];
}

/** Cuts a text to `length` UTF-16 units; the last one is then an ellipsis. */
export function truncate(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** Negative, 0 or positive if `a` is older, the same or newer. Parts are numbers: 1.9 is older than 1.41. */
export function compareVersions(a: string, b: string): number {
  const left = a.split(".");
  const right = b.split(".");
  for (let at = 0; at < Math.max(left.length, right.length); at++) {
    const difference = Number(left[at] ?? 0) - Number(right[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

const second = 1000;
const minute = 60 * second;
const hour = 60 * minute;
const day = 24 * hour;

/** Formats milliseconds like go-units' HumanDuration: `5 seconds`, `About a minute`, `2 weeks`. */
export function humanDuration(ms: number): string {
  if (ms < second) return "Less than a second";
  const seconds = Math.floor(ms / second);
  if (seconds === 1) return "1 second";
  if (ms < minute) return `${seconds} seconds`;
  const minutes = Math.floor(ms / minute);
  if (minutes === 1) return "About a minute";
  if (minutes < 60) return `${minutes} minutes`;
  const hours = Math.floor(ms / hour + 0.5);
  if (hours === 1) return "About an hour";
  if (hours < 48) return `${hours} hours`;
  if (hours < 24 * 7 * 2) return `${Math.floor(hours / 24)} days`;
  if (hours < 24 * 30 * 2) return `${Math.floor(hours / 24 / 7)} weeks`;
  if (hours < 24 * 365 * 2) return `${Math.floor(hours / 24 / 30)} months`;
  return `${Math.floor(ms / day / 365)} years`;
}

/** Quotes a word of a suggested command for a shell. It uses double quotes, because messages put commands in single ones. */
export function shellQuote(text: string): string {
  return /^[\w@%+=:,./!-]+$/.test(text) ? text : `"${text.replace(/["$`\\]/g, "\\$&")}"`;
}
