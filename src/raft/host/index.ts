/** The parts of the machine that a Raft member needs besides its disk: a cipher, and the turns of the event loop. */
export { type AesSealer, aesSealer } from "./aes-sealer.js";
export { atOnce, nextTurn } from "./turn.js";
