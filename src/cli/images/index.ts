// Builds and pushes images. Loaded on demand with `import()`, because most deploys do not need it.

export { extendsOwnImage } from "./bases.js";
export { buildImages } from "./build.js";
export { DockerCli } from "./docker-cli.js";
export { withMemory } from "./memory.js";
export { Push } from "./push.js";
export { imageInEngine } from "./saved-image.js";
