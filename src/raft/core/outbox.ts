// Outgoing messages. Some may be sent at once. Others promise a term or a vote, and wait until that is on disk.

import { invariant } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import type { TermState } from "./term-state.ts";
import type { Body } from "./types.ts";

export class Outbox {
  readonly #id: number;
  readonly #state: TermState;
  #immediate: Message[] = [];
  #afterPersist: Message[] = [];

  constructor(id: number, state: TermState) {
    this.#id = id;
    this.#state = state;
  }

  /** A message of the current term, which is on disk already. */
  send(to: number, body: Body): void {
    invariant(this.#state.isTermDurable, "nobody hears of a term that could be forgotten", { term: this.#state.term });
    this.#immediate.push(this.#message(to, body, this.#state.term));
  }

  /** A message that promises to keep the current term and vote. It is sent once they are on disk. */
  sendWhenDurable(to: number, body: Body, term = this.#state.term): void {
    const message = this.#message(to, body, term);
    if (this.#state.isDurable) this.#immediate.push(message);
    else this.#afterPersist.push(message);
  }

  /** A question about a future term. It promises nothing. */
  sendPreVote(to: number, body: Body, term: number): void {
    this.#immediate.push(this.#message(to, body, term));
  }

  take(): readonly Message[] {
    return this.#immediate.splice(0);
  }

  /**
   * The waiting messages, to be sent after the disk write that is starting. Empty if it lacks the current term and
   * vote.
   */
  takeAfterPersist(): readonly Message[] {
    return this.#state.isTaken ? this.#afterPersist.splice(0) : [];
  }

  #message(to: number, body: Body, term: number): Message {
    return { from: this.#id, to, term, body };
  }
}
