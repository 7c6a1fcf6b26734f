// The application behind the sites: HTTP on port 80, and HTTP/2 without TLS on 50051. It dies at the stop signal.

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { createServer as createH2cServer } from "node:http2";
import { hostname } from "node:os";
import process from "node:process";

const task = hostname();
const listeners = new Set();

createServer({ requestTimeout: 0 }, (request, response) => {
  if (request.url === "/events") {
    listeners.add(response.writeHead(200, { "content-type": "text/event-stream" }));
    return void response.write("data: open\n\n");
  }
  if (request.url === "/page") return void response.setHeader("content-type", "text/html").end("<h1>Shop</h1>");
  if (request.url === "/headers") return void response.end(JSON.stringify(request.headers));
  if (request.url.startsWith("/event/")) for (const each of listeners) each.write(`data: ${request.url.slice(7)}\n\n`);
  if (/^\/(slow|close|crash)\//.test(request.url)) return void request.resume().on("end", () => act(request, response));
  let bytes = 0;
  request.on("data", (chunk) => (bytes += chunk.length)).on("end", () => response.end(`${task} ${bytes}`));
})
  .on("upgrade", echoWebsocket)
  .listen(80);

createH2cServer()
  .on("stream", (stream) => {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).pipe(stream);
  })
  .listen(50051);

/** Logs the request. Then it answers after 12 s, closes the connection, or crashes. */
function act({ url, socket }, response) {
  process.stdout.write(`ran ${url}\n`, () => {
    if (url.startsWith("/slow")) setTimeout(() => response.end(task), 12_000);
    else if (url.startsWith("/close")) socket.destroy();
    else process.exit(1);
  });
}

/** Returns each short text. */
function echoWebsocket({ headers }, socket) {
  const accept = createHash("sha1").update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`);
  const head = ["Upgrade: websocket", "Connection: Upgrade", `Sec-WebSocket-Accept: ${accept.digest("base64")}`];
  socket.on("error", () => undefined).write(`HTTP/1.1 101 Switching Protocols\r\n${head.join("\r\n")}\r\n\r\n`);
  socket.on("data", (frame) => {
    if (frame[0] !== 0x81) return void socket.end();
    const text = frame.subarray(6).map((byte, at) => byte ^ frame[2 + (at % 4)]);
    socket.write(Buffer.concat([Buffer.of(0x81, text.length), text]));
  });
}

process.on("SIGTERM", () => process.exit(0));
