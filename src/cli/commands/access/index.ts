// `skep access …`
import type { Noun } from "../../command.js";
import { create } from "./create.js";
import { ls } from "./ls.js";
import { revoke } from "./revoke.js";
import { update } from "./update.js";
import { whoami } from "./whoami.js";

export const access: Noun = {
  name: "access",
  about: "Manage credentials and role-based access control (RBAC)",
  verbs: [create, ls, revoke, update, whoami],
};
