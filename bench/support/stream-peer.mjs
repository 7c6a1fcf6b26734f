// Both ends of a measured TCP connection.
//   node stream-peer.mjs serve PORT
//   node stream-peer.mjs down|up PORT BYTES     prints the milliseconds
//   node stream-peer.mjs ask PORT COUNT         the same for small questions, one after the other
//   node stream-peer.mjs echo PORT 0            sends its input, and prints what comes back
//   node stream-peer.mjs relay PORT tcp|tls tcp|tls HOST PORT     pipes each connection to that port
import { once } from "node:events";
import { connect, createServer } from "node:net";
import process from "node:process";
import tls from "node:tls";

const [mode, port, amount] = process.argv.slice(2).map((word, at) => (at === 0 ? word : Number(word)));
const block = Buffer.alloc(256 * 1024, 1);

if (mode === "serve") createServer({ allowHalfOpen: true, noDelay: true }, accept).listen(port);
else if (mode === "relay") relay(...process.argv.slice(4));
else {
  const startMs = performance.now();
  const socket = connect({ host: "127.0.0.1", port, noDelay: true, allowHalfOpen: true });
  socket.write(`${mode} ${amount}\n`);
  await once(socket, "data");
  await { ask, up, down, echo }[mode](socket);
  if (mode !== "echo") console.log(performance.now() - startMs);
  socket.destroy();
}

function relay(from, to, host, toPort) {
  const psk = Buffer.alloc(32, 1);
  const common = { allowHalfOpen: true, ciphers: "TLS_AES_128_GCM_SHA256", highWaterMark: block.length };
  const client = { ...common, host, port: Number(toPort), pskCallback: () => ({ psk, identity: "bench" }) };
  const pipe = (socket) => {
    const next = to === "tls" ? tls.connect({ ...client, checkServerIdentity: () => undefined }) : connect(client);
    for (const each of [socket, next]) each.setNoDelay(true).on("error", () => [socket.destroy(), next.destroy()]);
    socket.pipe(next).pipe(socket);
  };
  (from === "tls" ? tls.createServer({ ...common, pskCallback: () => psk }, pipe) : createServer(common, pipe)).listen(
    port,
  );
}

async function ask(socket) {
  for (let asked = 0; asked < amount; asked++) {
    socket.write("select 1");
    await once(socket, "data");
  }
}

async function echo(socket) {
  process.stdin.pipe(socket).pipe(process.stdout);
  await once(socket, "end");
}

async function up(socket) {
  const [[answer]] = await Promise.all([once(socket, "data"), send(socket, amount)]);
  if (Number(answer) !== amount) throw new Error("bytes are missing");
}

async function down(socket) {
  socket.write("go");
  if ((await count(socket)) !== amount) throw new Error("bytes are missing");
}

function accept(socket) {
  serve(socket).catch(() => socket.destroy());
}

async function serve(socket) {
  socket.on("error", () => socket.destroy());
  const [asked, bytes] = String((await once(socket, "data"))[0]).split(" ");
  socket.write("ready");
  if (asked === "ask" || asked === "echo") socket.pipe(socket);
  else if (asked === "up") socket.end(String(await count(socket)));
  else await once(socket, "data").then(() => send(socket, Number(bytes)));
}

async function send(socket, bytes) {
  for (let left = bytes; left > 0; left -= block.length)
    if (!socket.write(block.subarray(0, left))) await once(socket, "drain");
  socket.end();
}

async function count(socket) {
  let bytes = 0;
  socket.on("data", ({ length }) => (bytes += length));
  await once(socket, "end");
  return bytes;
}
