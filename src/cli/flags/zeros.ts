// Leaves out the fields that the docker command line leaves out of a body.

/** Like Go's omitempty on one level: drops "", 0, false, null, [] and undefined, and keeps an empty object. */
export function withoutZeros<T extends object>(value: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const kept = Object.entries(value).filter(([, item]) => !isZero(item));
  return Object.fromEntries(kept) as { [K in keyof T]?: Exclude<T[K], undefined> };
}

function isZero(value: unknown): boolean {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) return true;
  return Array.isArray(value) && value.length === 0;
}
