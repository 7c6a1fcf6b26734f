// The engine as a credential that is limited to some stacks sees it: their containers, images, networks and volumes.
// Any other object is answered like one that does not exist, and any other path is refused.

import { isNameOfStoredImage, singleChunk } from "../../base/index.ts";
import { type Json, JsonNumber, JsonObject, parseJson, printJson } from "../../docker/index.ts";
import type { Sight, View } from "../../manager/control/index.ts";
import { nodeLocalLabel, permissionDenied, stackLabel } from "../../model/index.ts";
import { withText } from "../collect.ts";
import { byLine } from "../events/lines.ts";
import type { EngineHttp, EngineRequest, EngineResponse } from "../modules.ts";
import { at, changing, fields, keep, type Rule } from "../redact/json-rules.ts";
import { overlayLabel } from "../swarm-ids.ts";

const serviceLabel = "com.docker.swarm.service.id";
const notCounted: Rule = () => new JsonNumber("-1");

/** `sight` tells which objects the credential may see, and `view` is the store with only those objects. */
export function limitedEngine(engine: EngineHttp, sight: Sight, view: View): EngineHttp {
  const hasContainer = (labels: Json | undefined): boolean => sight.hasService(textAt(labels, serviceLabel));
  const hasVolume = (json: Json): boolean =>
    sight.hasVolume(textAt(json, "Name"), textAt(json, "Labels", stackLabel) || undefined);
  const hasNetwork = (json: Json): boolean => {
    const name = textAt(json, "Name");
    const swarmId = textAt(json, "Labels", overlayLabel) || textAt(json, "Labels", nodeLocalLabel);
    return swarmId ? view.table("network").get(swarmId) !== undefined : /^(bridge|host|none)$/.test(name);
  };
  const containerIds = () => new Set([...view.table("task").all()].map(({ status }) => status?.container?.containerId));
  const network: Rule = (json) => {
    const own = containerIds();
    return changing({ Containers: fields((id) => (own.has(id) ? keep : undefined)), Status: () => null })(json);
  };
  const hasEvent = (json: Json): boolean => {
    const type = textAt(json, "Type");
    const attributes = at(json, "Actor", "Attributes");
    if (type === "volume") return sight.hasVolume(textAt(json, "Actor", "ID"));
    return type === "network"
      ? containerIds().has(textAt(attributes, "container"))
      : type === "container" && hasContainer(attributes);
  };

  /** Sends the request, and changes a successful answer. */
  async function changed(request: EngineRequest, rule: Rule): Promise<EngineResponse> {
    const answer = await engine.fetch(request);
    return answer.status === 200 ? reply(200, rule(parseJson((await withText(answer)).text))) : answer;
  }

  /** The text of a refusal is Skep's own, so that it is the same for every object that is not shown. */
  async function one(request: EngineRequest, isOwn: (json: Json) => boolean, missing: string, rule = keep) {
    const { status, text } = await withText(await engine.fetch(request));
    if (status === 200 && isOwn(parseJson(text))) return reply(200, rule(parseJson(text)));
    // The caller repeats a request whose API version the engine refuses.
    if (text.includes("API version") && status === 400) return reply(status, parseJson(text));
    return reply(404, new JsonObject([["message", missing]]));
  }

  const container = (request: EngineRequest, id: string) =>
    one(request, (json) => hasContainer(at(json, "Config", "Labels")), `No such container: ${id}`);

  /** The engine would count the containers of others for `limit`. */
  function containers(request: EngineRequest): Promise<EngineResponse> {
    const query = new URLSearchParams(request.query);
    const limit = Number(query.get("limit")) > 0 ? Number(query.get("limit")) : undefined;
    query.delete("limit");
    if (limit) query.set("all", "1");
    const own: Rule = (json) =>
      listOf(json)
        .filter((each) => hasContainer(at(each, "Labels")))
        .slice(0, limit);
    return changed({ ...request, query: query.toString() }, own);
  }

  /** Lists the images that the specs name, without their other names. The managers list the stored images. */
  function images(request: EngineRequest): Promise<EngineResponse> {
    const specs = [...view.table("revision").all()].map(({ spec }) => spec?.task?.container?.image ?? "");
    const repositories = new Set(specs.map(repositoryOf));
    const tags = new Set(specs.flatMap((image) => [image.split("@", 1)[0], `${image}:latest`]));
    const namesOf = (json: Json, field: string) => listOf(at(json, field)).filter((name) => typeof name === "string");
    const isShown = (json: Json): boolean =>
      namesOf(json, "RepoTags").some((name) => tags.has(name)) &&
      ![...namesOf(json, "RepoTags"), ...namesOf(json, "RepoDigests")].some(isNameOfStoredImage);
    const image: Rule = (json) =>
      changing({
        RepoTags: () => namesOf(json, "RepoTags").filter((name) => tags.has(name)),
        RepoDigests: () => namesOf(json, "RepoDigests").filter((name) => repositories.has(repositoryOf(name))),
        Containers: notCounted,
        SharedSize: notCounted,
      })(json);
    return changed(request, (json) => listOf(json).filter(isShown).map(image));
  }

  async function events(request: EngineRequest): Promise<EngineResponse> {
    const answer = await engine.fetch(request);
    async function* own(): AsyncGenerator<Uint8Array> {
      for await (const piece of byLine(answer.body))
        for (const line of Buffer.from(piece).toString().split("\n"))
          if (line !== "" && hasEvent(parseJson(line))) yield Buffer.from(`${line}\n`);
    }
    return answer.status === 200 ? { ...answer, body: own() } : answer;
  }

  async function fetch(request: EngineRequest): Promise<EngineResponse> {
    const path = request.path.replace(/^\/v[\d.]+/, "");
    const [, kind, escaped = "", action = ""] = /^\/(containers|networks|volumes)\/([^/]+)(\/\w+)?$/.exec(path) ?? [];
    const id = decodeURIComponent(escaped);
    switch (`${request.method} ${kind && path !== "/containers/json" ? `/${kind}/{id}${action}` : path}`) {
      case "GET /version":
        return engine.fetch(request);
      case "GET /info":
        return changed(
          request,
          // These count the objects of all stacks. `N[FGE]` is NFd, NGoroutines and NEventsListener.
          fields((name) => (/^(Containers|Images|N[FGE])/.test(name) ? () => new JsonNumber("0") : keep)),
        );
      case "GET /events":
        return events(request);
      case "GET /images/json":
        return images(request);
      case "GET /containers/json":
        return containers(request);
      case "GET /containers/{id}/json":
        return container(request, id);
      case "GET /containers/{id}/stats": {
        const found = await container({ ...request, path: request.path.replace(/stats$/, "json"), query: "" }, id);
        return found.status === 200 ? engine.fetch(request) : found;
      }
      case "GET /networks":
        return changed(request, (json) => listOf(json).filter(hasNetwork).map(network));
      case "GET /networks/{id}":
        return one(request, hasNetwork, `network ${id} not found`, network);
      case "GET /volumes":
        return changed(request, changing({ Volumes: (json) => listOf(json).filter(hasVolume), Warnings: () => null }));
      case "GET /volumes/{id}":
        return one(request, hasVolume, `get ${id}: no such volume`);
      default:
        throw permissionDenied("this request to the engine needs a credential for all stacks", "outside-stacks");
    }
  }

  return { address: engine.address, fetch };
}

function reply(status: number, json: Json): EngineResponse {
  return { status, headers: { "content-type": "application/json" }, body: singleChunk(Buffer.from(printJson(json))) };
}

const listOf = (json: Json | undefined): readonly Json[] => (Array.isArray(json) ? json : []);

function textAt(json: Json | undefined, ...path: readonly string[]): string {
  const value = at(json, ...path);
  return typeof value === "string" ? value : "";
}

/** `nginx:1.27@sha256:…` gives `nginx`. */
const repositoryOf = (image: string): string => image.replace(/(:[^/@]*)?(@.*)?$/, "");
