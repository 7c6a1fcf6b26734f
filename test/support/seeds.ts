// The seeds of a simulation. They are always the same, unless `SIM_SEEDS` asks for a number of random ones.

const fixed = 5;

/** The first few seeds, and `count` more. */
export function drawSeeds(count: number): { readonly first: number; readonly all: readonly number[] } {
  const asked = process.env["SIM_SEEDS"];
  const many = Number(asked ?? count);
  const first = fixed + 1 + (asked === undefined ? 0 : Math.floor(Math.random() * 1e9));
  const all = [
    ...Array.from({ length: fixed }, (_, at) => at + 1),
    ...Array.from({ length: many }, (_, at) => first + at),
  ];
  return { first, all };
}
