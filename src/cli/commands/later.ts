// Nouns that are not built yet: each says what is missing, and what works instead.
import type { Noun } from "../command.js";

const stock = "The docker CLI also works with Skep's socket: DOCKER_HOST=unix:///run/skep/skep.sock docker";

export const laterNouns: readonly Noun[] = [
  later(
    "volume",
    "Manage volumes",
    `cluster volumes are not built yet. Local volumes work: --mount type=volume. ${stock} volume ls`,
  ),
];

function later(name: string, about: string, missing: string): Noun {
  return { name, about, verbs: [], missing: `skep ${name}: ${missing}` };
}
