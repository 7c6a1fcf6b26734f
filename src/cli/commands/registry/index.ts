// `skep registry …`
import type { Noun } from "../../command.js";
import { login, logout } from "./login.js";
import { ls } from "./ls.js";

export const registry: Noun = {
  name: "registry",
  about: "Manage the swarm's logins to registries",
  verbs: [login, logout, ls],
};
