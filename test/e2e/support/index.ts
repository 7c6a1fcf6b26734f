/**
 * Real hosts for tests and benchmarks: each has network, PID, mount and host-name namespaces and a Docker Engine of its
 * own, and all share a switch. Must stay true: nothing survives a run, however it ends; nothing here knows how Skep
 * works inside. Start at hosts.ts (`startHosts`) and host.ts (what a host can do).
 */
export { realHosts } from "./detect.js";
export { eventually } from "./eventually.js";
export { type DockerOptions, dockerClis, type Host, selectedDockerClis } from "./host.js";
export { type Hosts, startHosts } from "./hosts.js";
export { type Answer, DockerHttp } from "./http.js";
export { asRoot, busybox, type Image, nodeWeb, web } from "./images.js";
export { type Result, run } from "./process.js";
