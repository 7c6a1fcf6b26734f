// `skep registry …`
import type { Noun } from "../../command.js";
import { login, logout } from "./login.js";
import { ls } from "./ls.js";

export const registry: Noun = {
  name: "registry",
  about: "Manage registry credentials stored in the swarm",
  verbs: [login, logout, ls],
};
