export { settledWithin } from "../base/index.js";
