// Site rules, in the order in which they apply to a request. Sticky sessions and compression are backend settings.

import { addressPart } from "./addresses.js";
import { headerPart } from "./headers.js";
import { maintenancePart } from "./maintenance.js";
import type { RuledSites, RulePart } from "./part.js";
import { passwordPart } from "./passwords.js";
import { spellingPart, stripPart } from "./paths.js";
import { redirectPart } from "./redirects.js";
import { signInPart } from "./sign-in.js";

export function ruleParts(ruled: RuledSites): Required<RulePart> {
  const parts = [
    spellingPart,
    addressPart,
    passwordPart,
    signInPart,
    maintenancePart,
    redirectPart,
    stripPart,
    headerPart,
  ].map((of) => of(ruled));
  return {
    arrival: parts.flatMap(({ arrival = [] }) => arrival),
    request: parts.flatMap(({ request = [] }) => request),
    response: parts.flatMap(({ response = [] }) => response),
    sections: parts.flatMap(({ sections = [] }) => sections),
    files: Object.fromEntries(parts.flatMap(({ files = {} }) => Object.entries(files))),
  };
}
