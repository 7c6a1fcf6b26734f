// Connects to a manager. Each use gets a channel of its own, so that it starts with the current credentials and without
// a delay after earlier failures.

import { isIPv4 } from "node:net";
import {
  type ChannelCredentials,
  type ChannelOptions,
  credentials as channelCredentials,
  logVerbosity,
  setLogVerbosity,
} from "@grpc/grpc-js";
import { hostAndPort } from "./address.ts";
import { type Credentials, reachableAt } from "./credentials.ts";

/** The largest message from a manager. An assignment message has 64 kB, and a forwarded response is larger. */
const messageBytesMax = 4 * 1024 * 1024;
const keepaliveMs = 10_000;
const keepaliveTimeoutMs = 10_000;
const connectBackoffMs = 200;

/** The name in every manager's certificate, as in Docker. */
export const managerName = "swarm-manager";

const options: ChannelOptions = {
  "grpc.ssl_target_name_override": managerName,
  "grpc.default_authority": managerName,
  "grpc.max_receive_message_length": messageBytesMax,
  "grpc.keepalive_time_ms": keepaliveMs,
  "grpc.keepalive_timeout_ms": keepaliveTimeoutMs,
  "grpc.initial_reconnect_backoff_ms": connectBackoffMs,
  "grpc.enable_retries": 0,
  "grpc.service_config_disable_resolution": 1,
  // Nodes talk to each other directly, even if the environment names a proxy for images.
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_channelz": 0,
};

type ClientClass<Client> = new (target: string, credentials: ChannelCredentials, options: ChannelOptions) => Client;

/**
 * How to verify the other end, and which identity to present. The caller is a member, a node that knows only the root
 * because it joins or its certificate has expired, or a joining node without the root.
 */
export type Trust = { readonly as: Credentials } | Pick<Credentials, "root" | "alternateAddresses"> | "unverified";

/**
 * A client of one service at `addr` (host or host:port). `overrides` options override the common ones. Nothing is sent
 * yet.
 */
export function clientTo<Client>(
  Client: ClientClass<Client>,
  addr: string,
  trust: Trust,
  overrides: ChannelOptions = {},
): Client {
  setLogVerbosity(logVerbosity.NONE);
  const { host, port } = hostAndPort(
    trust === "unverified" ? addr : reachableAt(addr, "as" in trust ? trust.as : trust),
  );
  const target = grpcTarget(host, port);
  return new Client(target, credentialsFor(trust), { ...options, ...overrides });
}

/** The target of a channel. An address needs no resolver, which would cost as much as the rest of a channel. */
function grpcTarget(host: string, port: number): string {
  if (host.includes(":")) return `ipv6:[${host}]:${port}`;
  return `${isIPv4(host) ? "ipv4" : "dns"}:${host}:${port}`;
}

function credentialsFor(trust: Trust): ChannelCredentials {
  if (trust === "unverified") {
    // Without roots of our own, grpc-js would parse the host's whole CA bundle if the environment names it.
    return channelCredentials.createSsl(Buffer.alloc(0), null, null, {
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
  }
  if ("root" in trust) return channelCredentials.createSsl(Buffer.from(trust.root));
  const cached = channelCredentialsCache.get(trust.as);
  if (cached) return cached;
  const { root, key, certificate } = trust.as;
  const created = channelCredentials.createSsl(Buffer.from(root), Buffer.from(key), Buffer.from(certificate));
  channelCredentialsCache.set(trust.as, created);
  return created;
}

/** Reading certificate and key takes a millisecond. That is too much for each try to reach a manager that is away. */
const channelCredentialsCache = new WeakMap<Credentials, ChannelCredentials>();
