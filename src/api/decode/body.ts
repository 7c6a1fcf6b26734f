// Reads a request's body as JSON, and checks its content type. It must be a single value. As in Docker, bytes that are
// not UTF-8 are replaced.

import { type Json, parseJson, Reader } from "../../docker/index.ts";
import type { ApiRequest } from "../http.ts";
import { invalid } from "../texts.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** The body's fields; a missing body has none. `what` names the body in errors. */
export function readBody(request: ApiRequest, what: string): Reader {
  return Reader.of(parseBody(request), what);
}

function parseBody({ body, headers }: ApiRequest): Json | undefined {
  refuseOtherTypes(headers["content-type"], body.length);
  return body.length === 0 ? undefined : parseJson(utf8.decode(body));
}

function refuseOtherTypes(header: string | undefined, length: number): void {
  if (header === undefined && length === 0) return;
  const type = header?.split(";", 1)[0]?.trim().toLowerCase();
  if (type !== "application/json") {
    throw invalid(`unsupported Content-Type header (${printable(header ?? "")}): must be 'application/json'`);
  }
}

/** A client's text for use in a response: shortened, and without control characters. */
export function printable(text: string): string {
  return text.slice(0, 200).replace(/\p{Cc}/gu, "?");
}
