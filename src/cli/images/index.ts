// Building and pushing. The commands load this folder with `import()`, because most deploys need none of it.

export { bake } from "./bake.js";
export { DockerCli } from "./docker-cli.js";
export { Push } from "./push.js";
