// Re-exports the Compose converter, so that a deploy can load it with `import()`. Importing the index of `compose` that
// way would make the bundler give the whole area to the commands that only parse a file.

export {
  analyzeTakeover,
  ComposeError,
  checkRoutes,
  checkStack,
  convertStack,
  loadProject,
  outlineOf,
  plainProject,
  printProject,
  Warnings,
} from "../../../compose/index.ts";
export { metadataOf } from "./metadata.ts";
