// Sends a request to the next manager when one does not respond. A change is sent again only if it cannot have arrived.
import type { Address, HttpRequest, HttpTransport } from "./io.ts";

/** A manager has this long for the first request of a command. One that is cut off refuses a little earlier. */
const pingWaitMs = 7_000;
/** The failures that occur before a connection exists. */
const connectCalls = new Set(["connect", "getaddrinfo"]);

/** Stays with the address that answered last. Each request tries each address at most once. */
export function failingOver(addresses: readonly Address[], transport: HttpTransport): HttpTransport {
  let current = 0;
  return async (given, request) => {
    const isPing = request.method === "HEAD" && request.path === "/_ping";
    const first = current;
    for (let tried = 1; ; tried++) {
      const at = (first + tried - 1) % addresses.length;
      const isLast = tried === addresses.length;
      try {
        const response = await transport(
          addresses[at] ?? given,
          isPing ? { ...request, silenceMaxMs: pingWaitMs } : request,
        );
        // A manager that is cut off from the others cannot tell whether the credential was revoked, so it refuses the
        // request without acting on it. Another manager may accept it, but an upload cannot be read a second time.
        const isCutOff = response.status === 503 && response.headers["skep-error"] === "credential-refused";
        if (!isCutOff) current = at;
        if (!isCutOff || isLast || request.upload) return response;
        for await (const _ of response.body) continue;
      } catch (error) {
        if (isLast || !maySendAgain(request, error)) throw error;
      }
    }
  };
}

function maySendAgain({ method, upload, signal }: HttpRequest, error: unknown): boolean {
  if (signal?.aborted || upload) return false;
  return method === "GET" || method === "HEAD" || connectCalls.has((error as NodeJS.ErrnoException).syscall ?? "");
}
