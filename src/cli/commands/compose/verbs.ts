// The commands of `skep compose` that share the code of a deploy. The others are loaded separately.
export { config, version } from "./config.js";
export { down, rm } from "./down.js";
export { build, pull, push } from "./images.js";
export { pause } from "./pause.js";
export { run } from "./run.js";
export { scale, up } from "./up.js";
export { wait } from "./wait.js";
