// Answers the requests of the pages. It is no proxy: a page can make only the calls in this file.

import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { messageOf } from "../../base/index.ts";
import { differences, type PayloadKind, type ServiceHistory, type ServiceOverview } from "../../docker/index.ts";
import { type Change, changeKinds, type PreparedChange, prepareChange } from "../board/changes.ts";
import type { BoardFeed } from "../board/feed.ts";
import { pastObjects } from "../board/past-usage.ts";
import type { CommandContext } from "../command.ts";
import { readHistory } from "../commands/jobs/history.ts";
import { CliError, DaemonError } from "../errors.ts";
import { changedValues } from "../explain/change-lines.ts";
import { firstMessage, nextMessage, taskUsageOf } from "./board-messages.ts";
import type { Files } from "./files.ts";
import { failedRequests, journalOf, parsePeriod, releasesOf, timelineOf } from "./history.ts";
import { openEvents, readJson, sendJson, sendText } from "./http.ts";
import { LogStreams } from "./log-stream.ts";
import type { Access, BoardMessage, PlanMessage, ServiceDetails } from "./messages.ts";
import { auditRecords, payloadDetails, payloadRows } from "./objects.ts";

/** The most plans that wait for a confirmation. A further plan replaces the oldest. */
const plansMax = 16;

interface Options {
  readonly access: Access;
  readonly files: Files;
}

interface Modules extends CommandContext {
  readonly feed: BoardFeed;
}

export class Routes {
  readonly #options: Options;
  readonly #modules: Modules;
  readonly #logs: LogStreams;
  readonly #plans = new Map<string, PreparedChange>();

  constructor(options: Options, modules: Modules) {
    this.#options = options;
    this.#modules = modules;
    this.#logs = new LogStreams(modules.client);
  }

  /** Never rejects. */
  async answer(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const file = this.#options.files.get(path || "index.html");
    try {
      if (request.method !== "GET" && !this.#options.access.allowsChanges) {
        sendText(response, 403, "The dashboard is read-only. Start it with 'skep ui --allow-changes'.");
      } else if (file) response.writeHead(200, { "Content-Type": file.type }).end(file.bytes);
      else await this.#call(path, request, response);
    } catch (error) {
      if (response.headersSent) response.destroy();
      else sendText(response, error instanceof DaemonError ? error.status : 400, messageOf(error));
    }
  }

  async #call(url: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = "", query] = url.split("?");
    const params = new URLSearchParams(query);
    const period = () => parsePeriod(params);
    const { client, feed } = this.#modules;
    const [, noun = "", id = "", verb] = /^(\w+)\/(\w[\w.-]*)\/(\w+)$/.exec(path) ?? [];
    switch (`${request.method} ${id === "" ? path : `${noun}/{id}/${verb}`}`) {
      case "GET board":
        return this.#streamBoard(response);
      case "GET services/{id}/log":
        return this.#logs.serve(response, id, feed.board.services.get(id)?.Explanation.Desired ?? 0);
      case "GET services/{id}/details":
        return sendJson(response, await this.#details(id));
      case "GET services/{id}/runs":
        return sendJson(response, await readHistory(id, client));
      case "GET services/{id}/timeline":
        return sendJson(response, await timelineOf(client, `services/${id}/usage`, period(), { service: [id] }));
      case "GET nodes/{id}/timeline":
        return sendJson(response, await timelineOf(client, `nodes/${id}/usage`, period(), { node: [id] }));
      case "GET sites/{id}/timeline": {
        // A site also depends on the other services of its stack.
        const Stack = feed.board.services.get(id)?.Stack;
        const filters = Stack ? { stack: [Stack] } : { service: [id] };
        return sendJson(response, await timelineOf(client, `services/${id}/requests`, period(), filters));
      }
      case "GET past/{id}/objects":
        return sendJson(response, await pastObjects(client, id, { ...period() }, params.getAll("name")));
      case "GET months": {
        const asked = { month: params.get("month") ?? "", stack: params.getAll("stack") };
        return sendJson(response, await client.get("/skep/v1/usage/months", { query: asked }));
      }
      case "GET journal":
        return sendJson(response, await journalOf(client, period()));
      case "GET failures":
        return sendJson(response, await failedRequests(client, period()));
      case "GET sites/{id}/failures":
        return sendJson(response, await failedRequests(client, period(), this.#service(id)));
      case "GET backups":
        return sendJson(response, await client.get(`/skep/v1/${path}`));
      case "GET owners/{id}/usage":
        return sendJson(response, taskUsageOf(feed.board, id));
      case "GET releases":
        return sendJson(response, await releasesOf(client, params.getAll("stack")));
      case "GET standbys":
        return sendJson(response, await client.get("/skep/v1/volumes"));
      case "GET volumes":
        return sendJson(response, await client.get("/skep/v1/volumes", { query: { size: true } }));
      case "GET networks":
        return sendJson(response, await client.get("/skep/v1/networks"));
      case "GET secrets":
      case "GET configs":
        return sendJson(response, await payloadRows(client, kindOf(path)));
      case "GET secrets/{id}/details":
      case "GET configs/{id}/details":
        return sendJson(response, await payloadDetails(client, kindOf(noun), id));
      case "GET audit":
        return sendJson(response, await auditRecords(client));
      case "POST plans":
        return sendJson(response, await this.#plan(parseChange(await readJson(request))));
      case "POST plans/{id}/apply":
        return sendJson(response, await this.#apply(id));
      default:
        return sendText(response, 404, "page not found");
    }
  }

  #service(id: string): ServiceOverview {
    const service = this.#modules.feed.board.services.get(id);
    if (service === undefined) throw new CliError(`service ${id} not found`);
    return service;
  }

  #streamBoard(response: ServerResponse): void {
    const { feed } = this.#modules;
    const send = openEvents<BoardMessage>(response);
    let sent = feed.board;
    send(firstMessage(sent, this.#options.access));
    const unsubscribe = feed.subscribe((update) => {
      send(nextMessage(sent, update));
      sent = feed.board;
    });
    response.once("close", unsubscribe);
  }

  async #details(id: string): Promise<ServiceDetails> {
    const { Revisions } = await this.#modules.client.get<ServiceHistory>(`/skep/v1/services/${id}/history`);
    return {
      spec: Revisions.find(({ Current }) => Current)?.Spec,
      revisions: Revisions.map(({ Spec, ...revision }, at) => ({
        ...revision,
        changes: differences(Revisions[at + 1]?.Spec ?? Spec, Spec).map(changedValues),
      })),
    };
  }

  async #plan(change: Change): Promise<PlanMessage> {
    const prepared = await prepareChange(change, this.#modules);
    const id = randomUUID();
    const [oldest = ""] = this.#plans.set(id, prepared).keys();
    if (this.#plans.size > plansMax) this.#plans.delete(oldest);
    return { id, plan: prepared.plan };
  }

  #apply(id: string): Promise<readonly string[]> {
    const prepared = this.#plans.get(id);
    if (prepared === undefined) throw new CliError("This plan has expired or was already applied. Create a new plan.");
    this.#plans.delete(id);
    return prepared.apply();
  }
}

function kindOf(noun: string): PayloadKind {
  return noun === "secrets" ? "secret" : "config";
}

function parseChange(body: unknown): Change {
  const { kind: asked, id, value = "" } = Object(body) as Readonly<Record<string, unknown>>;
  const kind = changeKinds.find((each) => each === asked);
  if (kind === undefined) throw new CliError(`kind must be one of ${changeKinds.join(", ")}`);
  if (typeof id !== "string" || !/^\w+$/.test(id)) throw new CliError("id must be the id of a service or node");
  if (typeof value !== "string") throw new CliError("value must be a string");
  return { kind, id, value };
}
