// Looks at a name as an authority does. It ignores /etc/hosts, and follows no redirect.

import { Resolver } from "node:dns/promises";
import { get } from "node:http";
import { onAbort } from "../../../base/index.js";
import { type ChallengeAnswer, challengePath } from "../acme.js";

/** @limit Sites: waiting for DNS, or for port 80, in the check of a name */
const lookTimeoutMs = 8_000;
const answerBytesMax = 1024;

export async function resolve(name: string, signal: AbortSignal): Promise<readonly string[] | undefined> {
  const resolver = new Resolver({ timeout: lookTimeoutMs / 4 });
  const timer = setTimeout(() => resolver.cancel(), lookTimeoutMs);
  const unlisten = onAbort(signal, () => resolver.cancel());
  const noRecords = ({ code }: NodeJS.ErrnoException) => (code === "ENOTFOUND" || code === "ENODATA" ? [] : undefined);
  const lists = await Promise.all(
    [resolver.resolve4(name), resolver.resolve6(name)].map((each) => each.catch(noRecords)),
  );
  clearTimeout(timer);
  unlisten();
  const addresses = lists.flatMap((list) => list ?? []).sort();
  return addresses.length === 0 && lists.includes(undefined) ? undefined : addresses;
}

export function askChallenge(
  address: string,
  name: string,
  token: string,
  signal: AbortSignal,
): Promise<ChallengeAnswer | undefined> {
  return new Promise((done) => {
    const options = { host: address, path: challengePath + token, headers: { host: name }, agent: false, signal };
    const request = get(options, (response) => {
      let body = "";
      const answer = () => done({ status: response.statusCode ?? 0, body });
      response.setEncoding("latin1").on("error", () => done(undefined));
      response.on("end", answer).on("data", (text: string) => {
        body += text;
        if (body.length <= answerBytesMax) return;
        answer();
        request.destroy();
      });
    });
    const timer = setTimeout(() => request.destroy(new Error("no answer")), lookTimeoutMs);
    request.on("error", () => done(undefined)).on("close", () => clearTimeout(timer));
  });
}
