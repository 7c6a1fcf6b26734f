// A vitest reporter that saves how long each file spent on its setup and on its cases, for `npm run test:times`.

import { mkdirSync, writeFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";
import { formatPhases, phaseReports, phasesOf } from "./phases.js";

/** `--reporter PATH` needs a class as the default export. */
export default class PhasesReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const times = modules
      .filter((file) => file.state() === "passed")
      .map((file) => {
        const cases = [...file.children.allTests("passed")].flatMap((each) => each.diagnostic() ?? []);
        return [file.relativeModuleId, phasesOf(file.diagnostic().duration, cases)] as const;
      });
    mkdirSync(phaseReports, { recursive: true });
    writeFileSync(`${phaseReports}/${Date.now()}-${process.pid}.tsv`, formatPhases(new Map(times)));
  }
}
