// The code behind `skep compose`, which no other command loads.
export { config, version } from "./config.js";
export { down } from "./down.js";
export { build, pull } from "./images.js";
export { ls, ps } from "./lists.js";
export { logs } from "./logs.js";
export { exec, run } from "./run.js";
export { restart, start, stop } from "./state.js";
export { up } from "./up.js";
