// The code that only a daemon with `--log-format json` needs.

export { openLog } from "../../base/host/index.js";
