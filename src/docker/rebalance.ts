// The responses of /skep/v1/rebalance.

export interface PlannedRebalance {
  /** In their order. */
  readonly Moves: readonly PlannedTaskMove[];
  /** False: the list of moves was cut off. */
  readonly Complete: boolean;
  /** The services without a move. */
  readonly Staying: readonly StayingService[];
}

export interface PlannedTaskMove {
  readonly ServiceID: string;
  readonly Service: string;
  /** `web.3` */
  readonly Task: string;
  readonly From: string;
  readonly To: string;
  readonly Reason: "affinity" | "zone" | "spread" | "load";
  readonly Order: "start-first" | "stop-first";
}

export interface StayingService {
  readonly ServiceID: string;
  readonly Service: string;
  /** `balanced`, `packed`, `moving`, `mode`, `data`, `only-task`, `held`, `updating` or `not-running`. */
  readonly Reason: string;
  readonly Message: string;
}

/** A service that has been rebalanced, or is being rebalanced. */
export interface RebalanceStatus {
  readonly ServiceID: string;
  readonly Service: string;
  /** Whether a request goes on. */
  readonly Requested: boolean;
  /** The moves since the last request. */
  readonly Moved: number;
  /** The last action. */
  readonly Message: string;
  /** Why the last request ended early; empty if it did not. */
  readonly Error: string;
}
