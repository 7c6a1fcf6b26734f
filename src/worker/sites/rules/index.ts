// Site rules, in the order in which they apply to a request. Sticky sessions and compression are backend settings.

import { addressPart } from "./addresses.js";
import { headerPart } from "./headers.js";
import { maintenancePart } from "./maintenance.js";
import type { RuledSites, RulePart } from "./part.js";
import { passwordPart } from "./passwords.js";
import { spellingPart, stripPart } from "./paths.js";

export function ruleParts(ruled: RuledSites): Required<RulePart> {
  const parts = [spellingPart, addressPart, passwordPart, maintenancePart, stripPart, headerPart].map((of) =>
    of(ruled),
  );
  return {
    request: parts.flatMap(({ request = [] }) => request),
    response: parts.flatMap(({ response = [] }) => response),
    sections: parts.flatMap(({ sections = [] }) => sections),
    files: Object.fromEntries(parts.flatMap(({ files = {} }) => Object.entries(files))),
  };
}
