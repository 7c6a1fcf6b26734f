// Passes requests on to the S3 server at the same address. It counts them, and can delay or refuse them.
//   node s3-relay.mjs ADDRESS PORT SERVER_PORT
// `GET /_relay?RULES` replaces the rules, and answers with the requests for each repository since the last such call.
import { Agent, createServer, request } from "node:http";

const [host, port, serverPort] = process.argv.slice(2);
const agent = new Agent({ keepAlive: true });
const refusals = {
  throttle: [503, "SlowDown", "Please reduce your request rate."],
  deny: [403, "AccessDenied", "Access Denied"],
  // Backblaze B2 at its daily cap.
  cap: [
    403,
    "AccessDenied",
    "Cannot download file, download bandwidth or transaction (Class B) cap exceeded. See the Caps &amp; Alerts page to increase your cap.",
  ],
  suspend: [403, "AccessDenied", "The account is suspended"],
};
let rules = new URLSearchParams();
let counts = {};

createServer((incoming, answer) => {
  const { method, url: path, headers } = incoming;
  if (path.startsWith("/_relay")) {
    answer.end(JSON.stringify(counts));
    [rules, counts] = [new URLSearchParams(path.split("?")[1]), {}];
    return;
  }
  const repository = /swarm\/([\w.-]+)/.exec(decodeURIComponent(path))?.[1] ?? "bucket";
  counts[repository] = (counts[repository] ?? 0) + 1;
  for (const [name, [status, code, message]] of Object.entries(refusals)) {
    if (!rules.has(name) || !new RegExp(rules.get(name)).test(`${method} ${path}`)) continue;
    const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
    incoming.resume().on("end", () => answer.writeHead(status).end(body));
    return;
  }
  const pass = () => {
    const outgoing = request({ host, port: serverPort, method, path, headers, agent }, (response) =>
      response.pipe(answer.writeHead(response.statusCode, response.headers)),
    );
    incoming.pipe(outgoing.on("error", () => answer.destroy()));
  };
  setTimeout(pass, Number(rules.get("delayMs")));
}).listen(Number(port), host);
