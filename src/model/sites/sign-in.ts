// The address of a sign-in service, such as `login.example.com/api/authz/forward-auth`.

import { isWildcard, siteName } from "./routes.ts";

/** @limit Sites: characters in `skep.http.auth` */
const addressLengthMax = 600;

export interface SignInAddress {
  readonly name: string;
  /** Begins with a slash. */
  readonly path: string;
  /** The name, the path and the query, in the form that is stored. */
  readonly text: string;
}

/** Undefined: the text is no such address. Only plain characters pass, because the proxy's files are made from them. */
export function parseSignIn(text: string): SignInAddress | undefined {
  if (text.length > addressLengthMax) return undefined;
  const [, host = "", written = "", query = ""] =
    /^(?:https?:\/\/)?([^/?]*)([^?]*)(\?[\w.~%&=,:/@+-]+)?$/i.exec(text) ?? [];
  const name = siteName(host);
  const path = written || "/";
  // The path must consist of plain segments, such as `/api/authz`, and none may be `.` or `..`.
  if (name === undefined || isWildcard(name) || !/^(?:\/(?!\.\.?(?:\/|$))[\w.~-]+)*\/?$/.test(path)) return undefined;
  return { name, path, text: name + path + query };
}
