// What `bench everything` times. A sequence leaves the swarm as it found it, apart from its history.

import { tokenFile } from "./stacks.ts";

export type Kind = "skep" | "docker" | "api" | "ui";

export interface Sequence {
  /** The words after the program, the paths of requests, or the addresses of pages. */
  readonly lines: readonly string[];
  /** The peer is timed through the last of these. */
  readonly through: readonly Kind[];
  readonly hasPeer: boolean;
  /** It keeps a core busy, even over a slow link. */
  readonly isHeavy?: boolean;
}

type Way = Omit<Sequence, "lines">;

const swarmMode: Way = { through: ["skep", "docker"], hasPeer: true };
const onlySkep: Way = { through: ["skep"], hasPeer: false };
const compose: Way = { through: ["skep"], hasPeer: true };
const dashboard: Way = { through: ["ui"], hasPeer: false, isHeavy: true };
const reads = (way: Way, ...lines: string[]) => lines.map((line) => ({ ...way, lines: [line] }));
const change = (way: Way, ...lines: string[]) => ({ ...way, lines });

export const sequences: readonly Sequence[] = [
  ...reads(swarmMode, "version", "info", "node ls", "node ps", "network ls", "volume ls", "secret ls", "stack ls"),
  ...reads(swarmMode, "service ls", "service ps shop_web", "service inspect shop_web", "service logs shop_web"),
  ...reads(swarmMode, "stack ps shop", "stack services shop"),
  change(swarmMode, `secret create extra ${tokenFile}`, "secret rm extra"),
  change(swarmMode, "network create -d overlay extra", "network rm extra"),
  change(swarmMode, "node update --label-add extra=1 $NODE", "node update --label-rm extra $NODE"),
  change(
    swarmMode,
    "service create -d --no-resolve-image --replicas 0 --name extra busybox:latest",
    "service update -d --no-resolve-image --env-add A=1 extra",
    "service rollback -d extra",
    "service rm extra",
  ),
  change(swarmMode, "stack deploy --detach=true --resolve-image never -c shop.yaml shop"),

  change(
    { ...compose, isHeavy: true },
    "compose -f blog.yaml up -d --pull never",
    "compose -f blog.yaml ps",
    "compose -f blog.yaml logs",
    "compose -f blog.yaml exec -T web true",
    "compose -f blog.yaml run --rm -T --no-deps web true",
    "compose -f blog.yaml restart worker",
    "compose -f blog.yaml down",
  ),
  ...reads(compose, "compose -f blog.yaml config", "compose ls"),

  ...reads(
    onlySkep,
    "system status",
    "system history",
    "audit",
    "service explain shop_web",
    "service history shop_web",
  ),
  ...reads(
    onlySkep,
    "service stats",
    "service stats --since 1h",
    "node stats",
    "stack logs shop",
    "stack history shop",
  ),
  ...reads(onlySkep, "site ls", "site ls --since 1h", "site logs", "job ls", "job history shop_report", "image ls"),
  ...reads(onlySkep, "stack plan --resolve-image never -c shop.yaml shop", "service exec -T shop_db true"),
  ...reads(onlySkep, "node update --availability drain --plan $NODE", "volume inspect shop_data", "backup ls"),
  change(onlySkep, "job run shop_report", "job logs shop_report"),
  change(onlySkep, "site maintenance on shop.test", "site maintenance off shop.test"),
  change(onlySkep, "access create --role viewer --env extra$RANDOM", "access ls"),
  change(
    { ...onlySkep, isHeavy: true },
    "backup run shop_data",
    "backup snapshots shop_data",
    "backup files shop_data",
  ),

  ...reads({ through: ["api"], hasPeer: true }, "/info", "/nodes", "/services", "/services?status=true", "/tasks"),
  ...reads({ through: ["api"], hasPeer: true }, "/services/shop_web", "/networks", "/volumes", "/secrets"),
  ...reads({ through: ["api"], hasPeer: false }, "/skep/v1/problems", "/skep/v1/sites", "/skep/v1/usage"),

  ...reads(dashboard, "#/", "#/services", "#/stacks", "#/sites", "#/events", "#/volumes"),
  ...reads(dashboard, "#/backups", "#/usage", "#/networks", "#/secrets", "#/audit"),
];
