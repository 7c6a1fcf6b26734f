// The test cases with which trial.ts checks each undocumented behaviour of the host's HAProxy.

import { once } from "node:events";
import { createServer } from "node:http";
import {
  type ClientHttp2Session,
  connect,
  constants,
  createServer as createHttp2Server,
  type Http2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Server, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ProxyRoute } from "../../../gen/skep/v1/sites.ts";
import type { Feature } from "../build.ts";
import { h2cTimes } from "../reuse.ts";

export interface Trial {
  readonly task: Server;
  readonly route?: Partial<ProxyRoute>;
  /** Rejects with what went wrong. `open` connects to the proxy. */
  readonly check: (open: () => Socket) => Promise<void>;
}

export const trials: Readonly<Record<Feature, () => Trial>> = { filter, reuse, retry, grpc };

/** Well below the time after which HAProxy purges an idle connection. */
const busyMs = 20;
/** With a compression, HAProxy 3.2.26 loses the trailers of most calls, but not of all. */
const grpcCalls = 20;

function filter(): Trial {
  let endResponse = (): void => {};
  const task = createServer(({ url, socket }, response) => {
    if (url === "/drop") return void socket.destroy();
    response.write("a");
    endResponse = () => (url === "/cut" ? socket.destroy() : response.end());
  });
  const check = async (open: () => Socket): Promise<void> => {
    const session = sessionOn(open);
    for (const method of ["GET", "POST"]) expect(`a dropped ${method}`, await ask(session, method, "/drop"), "502");
    expect("a truncated response", await ask(session, "GET", "/cut", () => endResponse()), "reset");
    expect("a complete response", await ask(session, "GET", "/whole", () => endResponse()), "200");
  };
  return { task, check };
}

function reuse(): Trial {
  let last: Http2Session | undefined;
  const task = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    last = stream.session;
    stream.on("error", () => undefined).respond({}, { endStream: true });
  });
  const check = async (open: () => Socket): Promise<void> => {
    const session = sessionOn(open);
    expect("a GET", await ask(session, "GET", "/"), "200");
    const first = last;
    for (let waitedMs = 0; waitedMs <= h2cTimes.reuseMs + busyMs && last === first; waitedMs += busyMs) {
      await sleep(busyMs);
      await ask(session, "GET", "/");
    }
    expect("a later GET", last === first ? "an expired connection" : "a new connection", "a new connection");
  };
  return { task, route: { isH2c: true }, check };
}

function retry(): Trial {
  let runs = 0;
  const task = createServer(({ url, socket }, response) => {
    runs += 1;
    if (url === "/drop") socket.destroy();
    else if (url === "/hints") socket.end("HTTP/1.1 103 Early Hints\r\n\r\n");
    else response.end();
  });
  const check = async (open: () => Socket): Promise<void> => {
    const session = sessionOn(open);
    const drop = async (method: string): Promise<string> => {
      // This leaves a connection in the pool.
      expect("a GET", await ask(session, "GET", "/"), "200");
      runs = 0;
      return `${await ask(session, method, "/drop")} after ${runs} attempts`;
    };
    expect("a dropped GET", await drop("GET"), "502 after 2 attempts");
    expect("a dropped POST", await drop("POST"), "502 after 1 attempts");
    // Older releases have discarded the request by then. They may fail in any way, but must not hang or crash.
    await ask(session, "GET", "/hints");
    expect("the next GET", await ask(session, "GET", "/"), "200");
  };
  return { task, route: { retriesGets: true }, check };
}

function grpc(): Trial {
  const headers = { "content-type": "application/grpc" };
  const task = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => undefined).respond(headers, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).pipe(stream);
  });
  const check = async (open: () => Socket): Promise<void> => {
    const session = sessionOn(open);
    for (let calls = 0; calls < grpcCalls; calls++) {
      const call = session.request({ ":method": "POST", te: "trailers", ...headers });
      let status = "no status";
      call.on("error", () => undefined).on("trailers", (trailers) => (status = String(trailers["grpc-status"])));
      for (const message of ["one", "two", "three"]) {
        call.write(message);
        expect("a bidirectional stream", String(await once(call, "data")), message);
      }
      await once(call.end("last").resume(), "close");
      expect("the end of a call", status, "0");
    }
  };
  return { task, route: { isH2c: true }, check };
}

function sessionOn(open: () => Socket): ClientHttp2Session {
  return connect("http://localhost", { createConnection: open }).on("error", () => undefined);
}

/** Resolves with the status of a complete response, or else with `reset`. */
function ask(session: ClientHttp2Session, method: string, path: string, onData = (): void => {}): Promise<string> {
  const stream = session.request({ ":method": method, ":path": path });
  let status = "no response";
  stream.on("response", (headers) => (status = String(headers[":status"])));
  stream
    .on("error", () => undefined)
    .on("data", onData)
    .end();
  return new Promise((resolve) =>
    stream.on("close", () => resolve(stream.rstCode === constants.NGHTTP2_NO_ERROR ? status : "reset")),
  );
}

function expect(what: string, found: string, wanted: string): void {
  if (found !== wanted) throw new Error(`${what} got '${found}', not '${wanted}'`);
}
