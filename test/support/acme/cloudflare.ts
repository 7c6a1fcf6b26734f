// A stand-in for the four calls of Cloudflare's API that Skep uses. Its objects have the required fields of the types
// Zone and RecordResponse.TXTRecord in the npm package `cloudflare`, version 7.3.

import { createServer, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

export const cloudflareToken = "stand-in_token-0123456789abcdefghijklmnop";
export const cloudflareNameServer = "ns.cloudflare.test";
const time = "2027-01-01T00:00:00.000000Z";

export interface Reply {
  readonly status: number;
  readonly body: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export function zoneOf(name: string, status: "active" | "pending" = "active") {
  const times = { activated_on: time, created_on: time, modified_on: time };
  const original = { original_dnshost: null, original_name_servers: null, original_registrar: null };
  const rest = { account: {}, meta: {}, owner: {}, plan: {}, development_mode: 0 };
  return { id: `zone-${name}`, name, status, name_servers: [cloudflareNameServer], ...times, ...original, ...rest };
}

function recordOf(id: string, name: string, content: string, comment: string | undefined) {
  const rest = { meta: {}, proxiable: false, created_on: time, modified_on: time, ttl: 60 };
  return { id, name, type: "TXT" as const, content, ...(comment !== undefined && { comment }), ...rest };
}

export function refusal(status: number, code: number, message: string, headers = {}): Reply {
  return { status, headers, body: { success: false, errors: [{ code, message }], messages: [], result: null } };
}

export class CloudflareStandIn {
  readonly zones = [zoneOf("shop.test")];
  records: ReturnType<typeof recordOf>[] = [];
  /** Such as `GET zones` and `POST dns_records`. */
  readonly calls: string[] = [];
  /** A page has at most this many entries, whatever the client asks for. */
  perPageMax = 5;
  /** Runs before a call. Its reply replaces the call. */
  intercept: (call: string) => Reply | undefined = () => undefined;
  onChange: (name: string) => unknown = () => undefined;
  #ids = 0;

  readonly server = createServer((request, response) => {
    void this.#reply(request).then(({ status, body, headers }) =>
      response.writeHead(status, { "content-type": "application/json", ...headers }).end(JSON.stringify(body)),
    );
  });

  add(name: string, content: string, comment?: string) {
    const record = recordOf(`record-${++this.#ids}`, name, content, comment);
    this.records.push(record);
    return record;
  }

  valuesOf(name: string): readonly string[] {
    return this.records.flatMap((each) => (each.name === name ? each.content.replaceAll('"', "") : []));
  }

  async #reply(request: IncomingMessage): Promise<Reply> {
    const { pathname, searchParams: query } = new URL(request.url ?? "", "http://api.test");
    const [path, zoneId, id] = /^\/client\/v4\/zones(?:\/([^/]+)\/dns_records(?:\/([^/]+))?)?$/.exec(pathname) ?? [];
    const sent = await text(request).catch(() => "");
    const call = `${request.method} ${zoneId ? "dns_records" : "zones"}`;
    this.calls.push(call);
    const intercepted = this.intercept(call);
    if (intercepted) return intercepted;
    if (request.headers.authorization !== `Bearer ${cloudflareToken}`)
      return refusal(403, 9109, "Invalid access token");
    if ((request.headers["content-type"] === "application/json") !== (sent !== ""))
      return refusal(400, 6003, "Invalid request headers");
    const zone = this.zones.find((each) => each.id === zoneId);
    if (path === undefined || (zoneId && !zone)) return refusal(404, 7003, `Could not route to ${pathname}`);
    const fits = (filter: string) => (each: { name: string }) => (query.get(filter) ?? each.name) === each.name;
    if (zone === undefined) return this.#page(this.zones.filter(fits("name")), query);
    if (request.method === "GET") return this.#page(this.records.filter(fits("name.exact")), query);
    return request.method === "DELETE" ? this.#delete(id) : this.#create(zone.name, sent);
  }

  async #create(zone: string, sent: string): Promise<Reply> {
    const { type, name = "", content = "", comment = "", ttl } = JSON.parse(sent || "{}") as Record<string, string>;
    const isValid = type === "TXT" && name.endsWith(`.${zone}`) && /^".*"$/.test(content) && Number(ttl) >= 60;
    if (!isValid || comment.length > 100) return refusal(400, 1004, "DNS Validation Error");
    if (this.records.some((each) => each.name === name && each.content === content))
      return refusal(400, 81_058, "An identical record already exists.");
    const record = this.add(name, content, comment);
    await this.onChange(name);
    return success(record);
  }

  async #delete(id: string | undefined): Promise<Reply> {
    const record = this.records.find((each) => each.id === id);
    if (record === undefined) return refusal(404, 81_044, "Record does not exist.");
    this.records = this.records.filter((each) => each !== record);
    await this.onChange(record.name);
    return success({ id });
  }

  #page(all: readonly object[], query: URLSearchParams): Reply {
    const page = Number(query.get("page") ?? 1);
    const size = Math.min(Number(query.get("per_page") ?? 20), this.perPageMax);
    const result = all.slice((page - 1) * size, page * size);
    const counts = { count: result.length, total_count: all.length, total_pages: Math.ceil(all.length / size) };
    return success(result, { result_info: { page, per_page: size, ...counts } });
  }
}

function success(result: unknown, more = {}): Reply {
  return { status: 200, body: { success: true, errors: [], messages: [], result, ...more } };
}
