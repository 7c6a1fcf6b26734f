// A directory's move survives a power failure before and after each of its steps.

import { expect, test } from "vitest";
import { drainWithKill, victims } from "./directory-kills.js";

// The move outlasts the short outage, and gives up during the long one.
test.each(victims.flatMap((victim) => [2_000, 150_000].map((downMs) => ({ victim, downMs }))))(
  "the $victim is down for $downMs ms",
  { timeout: 600_000 },
  async (kill) => {
    const moments = await drainWithKill();
    expect(moments).toContain("after directory SET_ASIDE 1");
    const failures: string[] = [];
    for (const at of moments)
      await drainWithKill({ ...kill, at }).catch((error: unknown) => failures.push(`${at}: ${error}`));
    expect(failures).toEqual([]);
  },
);
