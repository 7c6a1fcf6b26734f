// A volume as an engine describes it.

export interface EngineVolume {
  readonly name: string;
  readonly driver: string;
  readonly options: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  /** A path on the engine's host. */
  readonly mountpoint: string;
  /** RFC 3339. */
  readonly createdAt: string;
  /** The containers that mount the volume, in any state. */
  readonly containers: readonly VolumeContainer[];
}

export interface VolumeContainer {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Docker's State column. */
  readonly state: string;
}
