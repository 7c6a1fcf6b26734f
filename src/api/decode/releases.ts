// Reads the requests about releases. Their texts are stored, so each has a bound.

import { decodeService, type Reader } from "../../docker/index.ts";
import type { DeployedService, ReleaseOrigin } from "../../gen/skep/v1/releases.ts";
import type { RollbackOptions, SentService } from "../../manager/control/index.ts";
import { releasedDependenciesMax, releaseTextMax, risks } from "../../model/index.ts";
import { invalid } from "../texts.ts";
import { printable } from "./body.ts";

export function decodeName(field: string, name: string): string {
  if (/^[a-zA-Z0-9][\w.-]{0,127}$/.test(name)) return name;
  throw invalid(`${field}: "${printable(name)}" is not a name: use up to 128 letters, digits, _ and -`);
}

export function decodeOrigin(body: Reader, author: string): ReleaseOrigin {
  const commit = body.text("Commit");
  if (!/^([0-9a-f]{7,64})?$/.test(commit)) throw invalid("Commit must have 7 to 64 hexadecimal digits");
  const subject = decodeText(body, "Subject");
  const message = decodeText(body, "Message");
  return { author, commit, subject, message, isDirty: body.flag("Dirty"), auto: body.optionalCount("Auto") };
}

export function decodeText(body: Reader, field: string): string {
  const text = body.text(field);
  if (text.length > releaseTextMax) throw invalid(`${field} must have at most ${releaseTextMax} characters`);
  // Half of a surrogate pair would not survive the log, so the managers' rows would differ.
  return text.replace(/\p{Cs}/gu, "\ufffd");
}

export function decodeDeployedServices(body: Reader): readonly DeployedService[] {
  let room = releasedDependenciesMax;
  return body.objects("Services").map((each) => {
    const after = each
      .texts("After")
      .slice(0, room)
      .map((name) => decodeName("Services.After", name));
    room -= after.length;
    return {
      name: decodeName("Services.Name", each.text("Name")),
      after,
      isPending: each.flag("Pending"),
      ...(each.flag("MovedTag") && { hasMovedTag: true }),
    };
  });
}

export function decodeSent(body: Reader): readonly SentService[] {
  return body.objects("Sent").map((each) => {
    const spec = each.object("Spec");
    if (spec === undefined) throw invalid("Sent.Spec is required");
    return { spec: decodeService(spec), isChanged: each.flag("Changed"), hasNewImage: each.flag("NewImage") };
  });
}

export function decodeResult(body: Reader): "converged" | "failed" | undefined {
  const result = body.text("Result") || undefined;
  if (result === undefined || result === "converged" || result === "failed") return result;
  throw invalid('Result must be "converged", "failed" or absent');
}

export function decodeRollback(body: Reader, isAutomatic: boolean): RollbackOptions {
  const allowed = body.texts("Allow").map((word) => {
    const risk = risks.find((each) => each === word);
    if (risk === undefined)
      throw invalid(`Allow must list ${risks.join(" or ")}, not ${JSON.stringify(printable(word))}`);
    return risk;
  });
  const restoresData = body.flag("Data");
  if (restoresData && isAutomatic) throw invalid("Data: an automatic rollback never restores data");
  return {
    restoresData,
    to: body.optionalCount("To"),
    except: body.texts("Except"),
    allowed: body.flag("Force") ? risks : allowed,
    isAutomatic,
  };
}
