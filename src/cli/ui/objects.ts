// Reads secrets, configs and the audit trail for the pages. The dashboard's feed does not have them.

import { isUtf8 } from "node:buffer";
import { append } from "../../base/index.ts";
import {
  type AuditLine,
  type AuditRecord,
  type Payload,
  type PayloadKind,
  type PayloadVersion,
  type Service,
  stackLabel,
} from "../../docker/index.ts";
import { hiddenValue } from "../../model/index.ts";
import { splitLines } from "../board/lines.ts";
import { type Client, segment } from "../client.ts";
import { auditRecordsMax, type PayloadDetails, type PayloadRow } from "./messages.ts";

/** @limit Logs and dashboards: content of a config that `skep ui` shows */
const contentBytesMax = 64 * 1024;

export async function payloadRows(client: Client, kind: PayloadKind): Promise<readonly PayloadRow[]> {
  const [payloads, services] = await Promise.all([
    client.get<readonly Payload[]>(`/${kind}s`),
    client.get<readonly Service[]>("/services"),
  ]);
  const users = new Map<string, string[]>();
  for (const { ID, Spec } of services) {
    const { Secrets, Configs } = Spec.TaskTemplate.ContainerSpec ?? {};
    const names = kind === "secret" ? Secrets?.map((each) => each.SecretName) : Configs?.map((each) => each.ConfigName);
    for (const name of new Set(names)) append(users, name, ID);
  }
  return payloads.map(({ Spec: { Name = "", Labels }, UpdatedAt }) => ({
    name: Name,
    stack: Labels?.[stackLabel] ?? "",
    updatedAt: UpdatedAt ?? "",
    serviceIds: users.get(Name) ?? [],
  }));
}

export async function payloadDetails(client: Client, kind: PayloadKind, name: string): Promise<PayloadDetails> {
  const [{ Spec }, versions] = await Promise.all([
    client.get<Payload>(`/${kind}s/${segment(name)}`),
    client.get<readonly PayloadVersion[]>(`/skep/v1/${kind}s/${segment(name)}/history`),
  ]);
  const content = kind === "secret" ? { note: "No role can read the value of a secret." } : contentOf(Spec.Data ?? "");
  return { labels: Spec.Labels ?? {}, versions, ...content };
}

function contentOf(base64: string): Pick<PayloadDetails, "text" | "note"> {
  const data = Buffer.from(base64, "base64");
  if (!isUtf8(data)) return { note: `The content is not text. It has ${data.length} bytes.` };
  const text = data.toString("utf8", 0, contentBytesMax).replaceAll("\r\n", "\n");
  if (text === hiddenValue) return { note: "Your role cannot read the content of this config." };
  if (data.length <= contentBytesMax) return { text };
  return { text, note: "The content is truncated. Run 'skep config inspect --pretty' to see all of it." };
}

/** Newest first. */
export async function auditRecords(client: Client): Promise<readonly AuditRecord[]> {
  const { body } = await client.stream("/skep/v1/audit", { query: { tail: auditRecordsMax } });
  const lines: AuditLine[] = [];
  for await (const texts of splitLines(body)) lines.push(...texts.map((text) => JSON.parse(text) as AuditLine));
  return lines.filter((line) => "ID" in line).reverse();
}
