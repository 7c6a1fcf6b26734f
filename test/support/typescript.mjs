// For `node --import`: lets the process import TypeScript.
import module from "node:module";

// Node 20 runs hooks only in another thread, which costs a round trip for each import statement.
if (module.registerHooks) module.registerHooks(await import("./typescript-hooks.mjs"));
else module.register("./typescript-hooks.mjs", import.meta.url);

// The hooks pass the project's dynamic imports to trackImport, for instant-imports.ts.
globalThis.pendingImports = new Set();
globalThis.trackImport = (loading) => {
  globalThis.pendingImports.add(loading);
  return loading.finally(() => globalThis.pendingImports.delete(loading));
};
