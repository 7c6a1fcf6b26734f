// Prints the path of the Node that benchmarks run on: SKEP_NODE, or else the version that the packages ship.
import process from "node:process";
import { findProgram } from "./programs.mjs";

const path = process.env.SKEP_NODE || findProgram("node-lts");
if (path === undefined) console.error(`Using Node ${process.version}. To get the shipped Node, run: npm run programs`);
console.log(path ?? process.execPath);
