// Prints the warnings that come with the leader's verdicts.
import { escapeControls } from "../../base/index.js";
import type { Convergence } from "../../docker/index.js";
import type { World } from "../world.js";
import type { ProgressView } from "./render.js";

/** The function that it returns prints each warning once, on stderr. */
export function warningPrinter(view: ProgressView, { stderr }: World): (verdict: Convergence) => void {
  const printed = new Set<string>();
  return ({ Warnings = [] }) => {
    for (const warning of Warnings.filter((each) => !printed.has(each))) {
      printed.add(warning);
      view.erase();
      stderr.write(`WARNING: ${escapeControls(warning)}\n`);
    }
  };
}
