// Keeps the tasks of a volume stopped during a restore, or during a backup on a node that cannot pause them itself. The
// store records this as a move of the volume to the node that already has it.

import { newId, type Random, SwarmError, wallTime } from "../../../base/index.ts";
import { MovePhase } from "../../../gen/skep/v1/volume.ts";
import type { WriterModules } from "../../../store/index.ts";
import { homedVolume } from "./requests.ts";
import { beginMove, plainMove } from "./rows.ts";
import { waitForTasksStopped } from "./stopped.ts";

interface QuiescesModules extends WriterModules {
  readonly random: Random;
}

export class Quiesces {
  readonly #modules: QuiescesModules;
  readonly #onEnd: () => void;
  readonly #ids = new Set<string>();

  /** `onEnd` tells the mover, which removes each such move from the rows unless this leader has it. */
  constructor(modules: QuiescesModules, onEnd: () => void) {
    this.#modules = modules;
    this.#onEnd = onEnd;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  async quiesce<T>(name: string, work: (home: string) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { store, writer, clock, random } = this.#modules;
    const id = newId(random);
    this.#ids.add(id);
    try {
      const home = await writer.update((tx) => {
        const volume = homedVolume(tx, name);
        if (volume.move)
          throw new SwarmError("FailedPrecondition", `volume ${name} is being moved, backed up or restored`);
        const startedAt = wallTime(clock.now());
        beginMove(tx, [volume], {
          id,
          to: volume.home,
          phase: MovePhase.SWITCHING,
          isRequested: true,
          startedAt,
          ...plainMove,
        });
        return volume.home;
      });
      await waitForTasksStopped(store, clock, { moveId: id, home }, signal);
      return await work(home);
    } finally {
      this.#ids.delete(id);
      this.#onEnd();
    }
  }
}
