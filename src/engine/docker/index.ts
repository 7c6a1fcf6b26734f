/** The client of a real Docker Engine. Start at engine.ts; only http.ts uses the socket. */
export { DockerEngine } from "./engine.js";
export { type Connection, connectPatiently } from "./patient-socket.js";
