// A server that is hard on an orchestrator: each answer takes 100 ms, and the server dies at the stop signal.

import { createServer } from "node:http";
import { hostname } from "node:os";
import process from "node:process";

const answerMs = 100;
const name = hostname();

createServer((_request, response) => setTimeout(() => response.end(name), answerMs)).listen(80);
process.on("SIGTERM", () => process.exit(0));
