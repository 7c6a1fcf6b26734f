// A CDN that redirects all HTTP to HTTPS, and fetches from its origin over HTTPS. Only for names that begin with
// `strict.` it verifies the origin's certificate.
//   node cdn.mjs FOLDER ADDRESS ORIGIN

import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import process from "node:process";

const [directory, address, origin] = process.argv.slice(2);
const [cert, key] = ["server.crt", "server.key"].map((name) => readFileSync(`${directory}/${name}`));
const nameOf = ({ headers }) => headers.host.split(":")[0];

http
  .createServer((request, response) =>
    response.writeHead(301, { location: `https://${nameOf(request)}${request.url}` }).end(),
  )
  .listen(80, address);
https
  .createServer({ cert, key }, (request, response) => {
    const name = nameOf(request);
    const tls = { servername: name, rejectUnauthorized: name.startsWith("strict.") };
    const options = { host: origin, path: request.url, headers: { host: name }, agent: false, ...tls };
    https
      .get(options, (answer) => answer.pipe(response.writeHead(answer.statusCode)))
      .on("error", () => response.writeHead(526).end());
  })
  .listen(443, address);
