// Skep deletes the last copy of a write only when the user has asked for that. While the tasks cannot see a write, a
// problem names its copy.

import { randomInt } from "node:crypto";
import { test } from "vitest";
import { runSeed } from "./copies/draw.js";

const { SIM_SEED, SIM_SEEDS } = process.env;
const drawn = SIM_SEEDS && Array.from({ length: Number(SIM_SEEDS) }, () => randomInt(2 ** 31));
const seeds = SIM_SEED?.split(",").map(Number) ?? (drawn || [1, 2, 3, 4, 5, 6, 7, 8]);

test.each(seeds)("no write is lost or hidden, with seed %i", (seed) => runSeed(seed));
