// For `node --import`: lets the process import TypeScript.
import { register } from "node:module";

register("./typescript-hooks.mjs", import.meta.url);
