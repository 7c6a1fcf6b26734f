// Stands in for the package `koffi` in the daemon's bundle. koffi's own loader looks for its addon in node_modules, and
// scripts/addons.mjs puts it beside daemon.js.
import process from "node:process";

const directory = `${__dirname}/prebuilds/${process.platform}-${process.arch}/koffi`;
const addon = { exports: {} };
try {
  process.dlopen(addon, `${directory}/koffi.node`);
} catch (error) {
  try {
    process.dlopen(addon, `${directory}/koffi.musl.node`);
  } catch {
    throw error;
  }
}

export default addon.exports;
