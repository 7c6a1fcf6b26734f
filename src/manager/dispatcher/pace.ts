// Decides when a session may send. With little to say, it sends at once. Under load, sessions take turns. Changes
// gather into fewer and larger messages, and one turn of the event loop serves only a few sessions. A thousand agents
// with one task each cost the leader ten times as much as a hundred agents with ten each.

import type { Clock } from "../../base/index.js";

/** Sessions that may send in one turn of the loop. There are more of them if the others would wait too long. */
export const speakersMax = 10;
/**
 * Heartbeats answered in one turn of the loop. After a stall, one turn reads hundreds, and answering all would be the
 * next stall. More are answered when many wait, so that each gets its answer a few turns later.
 */
export const answersMax = 10;
const answerTurnsMax = 20;
/**
 * A heartbeat that has waited this long is answered in the next turn. Handshakes make turns slow, and an agent without
 * an answer would add another handshake.
 */
const answerMs = 250;
/** Time between two turns while sessions wait. */
const turnMs = 5;
/** The number of messages that may be sent in a burst after a quiet time, before sessions take turns. */
export const speechesMax = 1_000;
/**
 * The messages per second after a burst. The rate grows with the number of sessions, so that each sends every five
 * seconds. Messages are half of a leader's work for a task, whatever they contain. Twice as many cost the leader 16 µs
 * more per task, and the agents as much.
 */
export const speechesPerSecond = 500;
const speechEverySeconds = 5;

/** A session that waits to send. */
export interface Speaker {
  /** Called when the session may send. */
  maySpeak(): void;
  /** Called when the session may answer a heartbeat. It may have answered already. */
  mayAnswer(): void;
}

export class Pace {
  readonly #clock: Clock;
  readonly #sessions: () => number;
  readonly #row = new Set<Speaker>();
  /** Since when each session has been waiting to answer. */
  readonly #answering = new Map<Speaker, number>();
  #answeredNow = 0;
  #speeches = speechesMax;
  #refilledMs: number;
  #spokeNow = 0;
  #isTurnDue = false;

  constructor(clock: Clock, sessions: () => number) {
    this.#clock = clock;
    this.#sessions = sessions;
    this.#refilledMs = clock.monotonic();
  }

  /** Calls `maySpeak` now or later, and only once, however often the speaker asks meanwhile. */
  ask(speaker: Speaker): void {
    if (this.#row.has(speaker)) return;
    this.#row.add(speaker);
    this.#grant();
    this.#expectTurn();
  }

  /** After a heartbeat: calls `mayAnswer` now or a few turns later. */
  answer(speaker: Speaker): void {
    if (this.#answering.size === 0 && this.#answeredNow < answersMax) this.#letAnswer(speaker);
    else if (!this.#answering.has(speaker)) this.#answering.set(speaker, this.#clock.monotonic());
    this.#expectTurn();
  }

  /** The speaker has nothing to send any more. */
  leave(speaker: Speaker): void {
    this.#row.delete(speaker);
    this.#answering.delete(speaker);
  }

  #expectTurn(): void {
    // Single heartbeats need no timer, which would wake an idle leader once more for each of them.
    const isCalm = this.#row.size === 0 && this.#spokeNow === 0 && this.#answeredNow < answersMax;
    if (this.#isTurnDue || isCalm) return;
    this.#isTurnDue = true;
    this.#clock.after(turnMs, () => {
      this.#isTurnDue = false;
      this.#spokeNow = 0;
      this.#answeredNow = 0;
      this.#grantAnswers();
      this.#grant();
      this.#expectTurn();
    });
  }

  #grantAnswers(): void {
    const max = Math.max(answersMax, Math.ceil(this.#answering.size / answerTurnsMax));
    const nowMs = this.#clock.monotonic();
    for (const [speaker, sinceMs] of this.#answering) {
      if (this.#answeredNow >= max && nowMs - sinceMs < answerMs) return;
      this.#answering.delete(speaker);
      this.#letAnswer(speaker);
    }
  }

  #letAnswer(speaker: Speaker): void {
    this.#answeredNow += 1;
    speaker.mayAnswer();
  }

  #grant(): void {
    this.#refill();
    // Twice the share of one turn, because a turn may come late.
    const max = Math.max(speakersMax, (2 * this.#perSecond * turnMs) / 1_000);
    for (const speaker of this.#row) {
      if (this.#spokeNow >= max || this.#speeches < 1) return;
      this.#row.delete(speaker);
      this.#spokeNow += 1;
      this.#speeches -= 1;
      speaker.maySpeak();
    }
  }

  get #perSecond(): number {
    return Math.max(speechesPerSecond, this.#sessions() / speechEverySeconds);
  }

  #refill(): void {
    const nowMs = this.#clock.monotonic();
    const passed = (nowMs - this.#refilledMs) / 1_000;
    this.#speeches = Math.min(speechesMax, this.#speeches + passed * this.#perSecond);
    this.#refilledMs = nowMs;
  }
}
