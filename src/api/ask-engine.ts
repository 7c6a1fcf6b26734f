// Sends a request to this node's engine, for routes that merge its response with the swarm's. The request uses the
// client's API version, because responses differ between versions.

import { singleChunk } from "../base/index.ts";
import { type ApiVersion, minVersion } from "../docker/index.ts";
import type { Call } from "./call.ts";
import { type EngineText, withText } from "./collect.ts";
import type { EngineRequest, EngineResponse } from "./modules.ts";

/** `path` has no version. If the client's version is too old for the engine, the engine's oldest is used. */
export async function openEngine({ version, shared }: Call, request: EngineRequest): Promise<EngineResponse> {
  const ask = (spoken: ApiVersion) => shared.modules.engine.fetch({ ...request, path: `/v${spoken}${request.path}` });
  const answer = await ask(minVersion(version, (await shared.engineProbe.known()).apiVersion));
  if (answer.status !== 400) return answer;
  // The engine names its oldest version only in this text.
  const { text } = await withText(answer);
  const oldest = /Minimum supported API version is (\d+\.\d+)/.exec(text)?.[1];
  return oldest === undefined ? { ...answer, body: singleChunk(Buffer.from(text)) } : await ask(oldest);
}

export async function requestEngine(call: Call, request: EngineRequest): Promise<EngineText> {
  return withText(await openEngine(call, request));
}
