// The swarm's logins to registries: their names, and the login that an image gets.

import { authConfigOf, encodeAuthConfig, parseImage, registryServer, SwarmError } from "../../base/index.ts";
import type { Login } from "../../gen/skep/v1/login.ts";

interface LoginTable {
  readonly size: number;
  get(id: string): Login | undefined;
}

/** The value of X-Registry-Auth from the login with the longest id that matches whole components of the image's name. */
export function loginAuthFor(logins: LoginTable, image: string): string | undefined {
  const components = logins.size === 0 ? [] : componentsOf(image);
  for (let count = components.length; count > 0; count--) {
    const login = logins.get(components.slice(0, count).join("/"));
    if (login) return encodeAuthConfig(authConfigOf(login, loginServer(login.id)));
  }
  return undefined;
}

/** Takes `HOST[:PORT][/PATH]`, also as a URL. The error does not quote the text, because a URL may contain a password. */
export function loginId(text: string): string {
  const name = text.replace(/^https?:\/\/([^/]*)(\/v[12]\/?$)?/, "$1").replace(/\/$/, "");
  // The id is validated by parsing it as an image. `/a/b` is appended, so that the parser never inserts `library/`.
  const components = componentsOf(`${name.toLowerCase()}/a/b`).slice(0, -2);
  // A name without a host gains `docker.io`. It is refused, so that a typing error sends no password to Docker Hub.
  if (components.length === name.split("/").length) return components.join("/");
  throw new SwarmError(
    "InvalidArgument",
    "invalid registry: use HOST[:PORT][/PATH], such as docker.io or ghcr.io/acme",
  );
}

export function loginServer(id: string): string {
  return registryServer(id.split("/", 1)[0] ?? "");
}

function componentsOf(image: string): readonly string[] {
  const reference = parseImage(image);
  return reference ? [reference.domain.toLowerCase(), ...reference.path.split("/")] : [];
}
