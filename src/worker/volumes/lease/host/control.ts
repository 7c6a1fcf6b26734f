// The control socket between the daemon and the guard's process. A connection has one request and one reply, in JSON.
// Every release must keep the paths, `release` and the saved holds, because it uses them to replace other releases.

import type { GuardReply, GuardRequest } from "../guard.ts";

/** Only root can enter it, and a reboot empties it. */
export const directory = "/run/skep/lease";
export const guardProcess = {
  title: "skep-lease",
  controlPath: `${directory}/control.sock`,
  pidPath: `${directory}/pid`,
};
export const holdsPath = `${directory}/holds.json`;

export interface Request extends GuardRequest {
  /**
   * Identifies the program and the network namespace that the daemon expects. A guard process that was started with
   * another value replies with `null`, and exits.
   */
  readonly release: string;
}

export type Reply = GuardReply | null;
