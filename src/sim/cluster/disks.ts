// The disk of a simulated host, as its daemon measures it.

import type { HostDisks } from "../../worker/index.js";
import type { SimProgram } from "../program.js";

const totalBytes = 100e9;

export function simDisks(program: SimProgram, usedPercent: () => number): HostDisks {
  const facts = () => {
    const freeBytes = (totalBytes * (100 - usedPercent())) / 100;
    return { totalBytes, freeBytes, totalInodes: 0, freeInodes: 0, isReadOnly: false };
  };
  return { dataDir: "/var/lib/skep", seesEngine: false, measure: () => program.call(async () => facts()) };
}
