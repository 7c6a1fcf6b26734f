// The interface of a DNS provider, which the leader uses for DNS-01 challenges. host/cloudflare.ts implements it.

/** Each call is a few requests with a time limit, and rejects with a DnsError. */
export interface DnsProvider {
  /** Undefined: the token gives access to no zone with exactly this name. */
  zone(name: string): Promise<DnsZone | undefined>;
  /** The TXT records with this name. */
  records(zone: DnsZone, name: string): Promise<readonly TxtRecord[]>;
  /** Keeps the other records with the name. */
  add(zone: DnsZone, name: string, record: Omit<TxtRecord, "id">): Promise<void>;
  /** Succeeds if the record is already gone. */
  remove(zone: DnsZone, id: string): Promise<void>;
}

export interface DnsZone {
  readonly id: string;
  readonly name: string;
  readonly nameServers: readonly string[];
  /** Whether the domain's registrar names these servers. */
  readonly isActive: boolean;
}

export interface TxtRecord {
  readonly id: string;
  readonly value: string;
  readonly comment: string;
}

/** Its texts never contain the token. */
export class DnsError extends Error {
  override readonly name = "DnsError";
  readonly advice: string;
  readonly retryAfterMs: number | undefined;

  constructor(message: string, advice: string, retryAfterMs?: number) {
    super(message);
    this.advice = advice;
    this.retryAfterMs = retryAfterMs;
  }
}
