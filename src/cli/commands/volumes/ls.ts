// `skep volume ls`: one line for each copy.
import { type SwarmVolume, type SwarmVolumeCopy, type SwarmVolumeList, stateOfCopy } from "../../../docker/index.ts";
import { standbyText } from "../../board/volumes.ts";
import { filtersParam } from "../../client.ts";
import { noArguments, verb } from "../../command.ts";
import { toggle } from "../../flags/basic.ts";
import { filter } from "../../flags/filter.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { warn } from "../../io.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { compareNatural } from "../../words.ts";
import { nodeFlag, withNode } from "./flags.ts";
import { copySizeText, humanSize, lastWriteText } from "./words.ts";

interface Line {
  readonly volume: SwarmVolume;
  readonly copy: SwarmVolumeCopy;
}

export const ls = verb({
  name: "ls",
  aliases: ["list"],
  use: "[OPTIONS]",
  about: "List the volumes of all nodes",
  examples: [
    { about: "List all volumes and the nodes that store them", command: "skep volume ls" },
    { about: "List outdated copies", command: "skep volume ls --filter state=stale" },
  ],
  args: noArguments,
  flags: {
    filter: filter('Provide filter values (e.g. "state=stale")'),
    format: listFormat,
    node: nodeFlag("Only list the copies on this node"),
    quiet: toggle("Only display volume names", { short: "q" }),
  },
  async run({ flags: { filter, format, node, quiet = false }, client, io }) {
    const filters = filtersParam(withNode(filter, node));
    const showsSize = format === undefined || format === "table" ? !quiet : /Size|LastWrite|json|^raw$/.test(format);
    const request = client.get<SwarmVolumeList>("/skep/v1/volumes", { query: { filters, size: showsSize } });
    const { Volumes, Warnings } = await withSlowNotice("the nodes to list their volumes", request, io);
    const lines = Volumes.toSorted((a, b) => compareNatural(a.Name, b.Name)).flatMap(volumeRows);
    const shown = quiet ? [...new Map(lines.map((line) => [line.copy.Name, line])).values()] : lines;
    io.stdout.write(
      renderListing(
        listing(
          io.now(),
          shown.some(({ copy }) => copy.Pool),
          shown.some(({ volume }) => volume.Standby),
        ),
        shown,
        { format, quiet },
      ),
    );
    warn(Warnings, io);
  },
});

/**
 * The lines of a volume's copies. The *home* copy, which has the current data, comes first, and is listed even if it is
 * missing. Its line tells of a move, so the move's temporary `staging` copy has no line.
 */
function volumeRows(volume: SwarmVolume): readonly Line[] {
  return volume.Copies.filter(({ Role, Presence }) => Role !== "staging" && (Role === "home" || Presence !== "missing"))
    .sort(
      (a, b) =>
        Number(b.Role === "home") - Number(a.Role === "home") ||
        compareNatural(a.Name, b.Name) ||
        compareNatural(a.Node.Hostname, b.Node.Hostname),
    )
    .map((copy) => ({ volume, copy }));
}

type Pool = NonNullable<SwarmVolumeCopy["Pool"]>;

function pointsText({ Points, PointsSize }: Pool): string {
  return Points > 0 && PointsSize !== undefined ? `${Points} (${humanSize(PointsSize)})` : String(Points);
}

function poolText({ Used, Size, KeptUntil }: Pool): string {
  if (KeptUntil) return `moved out; ${humanSize(Size)} kept until ${KeptUntil.slice(0, 10)}`;
  return `${humanSize(Used)} of ${humanSize(Size)}`;
}

function listing(nowMs: number, hasPools: boolean, hasStandbys: boolean): Listing<Line> {
  return {
    typeName: "*formatter.volumeContext",
    headers: {
      Driver: "DRIVER",
      Name: "VOLUME NAME",
      Node: "NODE",
      State: "STATE",
      Size: "SIZE",
      LastWrite: "LAST WRITE",
      Points: "RESTORE POINTS",
      Pool: "POOL",
      Standby: "STANDBY",
      Users: "USED BY",
      Error: "ERROR",
      Labels: "LABELS",
      Links: "LINKS",
      Mountpoint: "MOUNTPOINT",
    },
    table: `{{.Driver}}\t{{.Name}}\t{{.Node}}\t{{.State}}\t{{.Size}}\t{{.LastWrite}}\t${hasPools ? "{{.Points}}\t{{.Pool}}\t" : ""}${hasStandbys ? "{{.Standby}}\t" : ""}{{.Users}}\t{{.Error}}`,
    raw: "name: {{.Name}}\ndriver: {{.Driver}}\nnode: {{.Node}}\nstate: {{.State}}\nsize: {{.Size}}\n",
    quiet: "{{.Name}}",
    columns: ({ volume, copy }) => ({
      Driver: () => (copy.Name.startsWith("/") ? "bind" : copy.Driver || "local"),
      Name: () => copy.Name,
      Node: () => copy.Node.Hostname,
      State: () => stateText(volume, copy),
      Size: () => copySizeText(copy),
      LastWrite: () => lastWriteText(copy, nowMs),
      Points: () => (copy.Pool ? pointsText(copy.Pool) : ""),
      Pool: () => (copy.Pool ? poolText(copy.Pool) : ""),
      Standby: () => (copy.Role === "home" ? standbyText(volume) : ""),
      Users: () => usersText(volume, copy).join(","),
      Error: () => errorText(volume, copy),
      Labels: () =>
        Object.entries(copy.Labels)
          .map(([key, value]) => `${key}=${value}`)
          .sort()
          .join(","),
      Links: () => String(copy.Containers.length),
      Mountpoint: () => copy.Mountpoint,
    }),
  };
}

function stateText(volume: SwarmVolume, copy: SwarmVolumeCopy): string {
  const state = stateOfCopy(volume, copy);
  if (state === "moving") return `moving to ${volume.Move?.To.Hostname}`;
  return copy.Role === "home" || copy.Node.State === "ready" ? state : `${state}, node ${copy.Node.State}`;
}

function errorText({ Warning, Failure, Problems }: SwarmVolume, { Role }: SwarmVolumeCopy): string {
  const nested = Problems.find(({ Kind }) => Kind === "anonymous volume")?.Message ?? "";
  if (Role === "home") return Warning?.Message ?? Failure?.Message ?? nested;
  return Role === "local" || Role === "remote" ? nested : "";
}

/** Names the services and the other containers that use a copy. Services use only copies with these three roles. */
function usersText({ Services }: SwarmVolume, { Role, Containers }: SwarmVolumeCopy): readonly string[] {
  const services = ["home", "local", "remote"].includes(Role) ? Services : [];
  return [...services, ...Containers.filter((name) => !services.some((service) => name.startsWith(`${service}.`)))];
}
