// A server that answers each message with its name, and the clients for it. A target looks like tcp://10.0.1.2:80.
//   serve          is called $NAME, and listens on TCP 80 and 81, and on UDP 90
//   ask TARGET…    opens a new flow to each target, and prints the answer, the error code, or "silence"
//                  a target like dns://10.0.1.1:53/web prints the addresses of the name
//   hold TARGET    sends over one flow for at most five minutes, and prints each answer that differs from the last

import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { connect, createServer } from "node:net";

const [mode, ...words] = process.argv.slice(2);

function serve(name) {
  for (const port of [80, 81]) {
    createServer((socket) => socket.on("data", () => socket.write(`${name}\n`)).on("error", () => {})).listen(port);
  }
  const udp = createSocket("udp4", (_, from) => udp.send(`${name}\n`, from.port, from.address));
  udp.bind(90);
  process.on("SIGTERM", () => process.exit(0));
}

/** Sends a first message, and returns the function that sends more. */
function open(target, onAnswer) {
  const { protocol, hostname, port } = new URL(target);
  const isTcp = protocol === "tcp:";
  const socket = isTcp ? connect(Number(port), hostname) : createSocket("udp4");
  const send = () => (isTcp ? socket.write("?") : socket.send("?"));
  if (!isTcp) socket.connect(Number(port), hostname);
  socket.on("connect", send);
  socket.on(isTcp ? "data" : "message", (bytes) => onAnswer(String(bytes).split("\n")[0]));
  socket.on("error", ({ code }) => onAnswer(code));
  return send;
}

function lookUp(target) {
  const { host, pathname } = new URL(target);
  const resolver = new Resolver();
  resolver.setServers([host]);
  return resolver.resolve4(pathname.slice(1)).catch(({ code }) => code);
}

async function ask(targets) {
  const answerOf = (target) =>
    new Promise((resolve) => {
      if (target.startsWith("dns:")) void lookUp(target).then(resolve);
      else open(target, resolve);
      setTimeout(resolve, Number(process.env.SILENCE_MS ?? 10_000), "silence");
    });
  console.log((await Promise.all(targets.map(answerOf))).join("\n"));
  process.exit(0);
}

function hold(target) {
  let last;
  const send = open(target, (answer) => {
    if (answer !== last) console.log(answer);
    last = answer;
  });
  setInterval(send, 100);
  setTimeout(() => process.exit(0), 300_000);
}

if (mode === "serve") serve(process.env.NAME);
else if (mode === "hold") hold(words[0]);
else await ask(words);
