// `skep image ls`
import { formatBytes } from "../../../base/index.ts";
import type { StoredImage } from "../../../docker/index.ts";
import { noArguments, verb } from "../../command.ts";
import { toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { humanDuration, parseTimeMs } from "../../words.ts";

export const ls = verb({
  name: "ls",
  aliases: ["list"],
  use: "[OPTIONS]",
  about: "List the stored images",
  args: noArguments,
  flags: { format: listFormat, quiet: toggle("Only display image names and digests", { short: "q" }) },
  async run({ flags: { format, quiet = false }, client, io }) {
    const all = await client.get<readonly StoredImage[]>("/skep/v1/images");
    const newestFirst = all.toSorted((a, b) => parseTimeMs(b.CreatedAt) - parseTimeMs(a.CreatedAt));
    io.stdout.write(renderListing(listing(io.now()), newestFirst, { format, quiet }));
  },
});

function listing(nowMs: number): Listing<StoredImage> {
  return {
    typeName: "*formatter.imageContext",
    headers: {
      Name: "NAME",
      Repository: "REPOSITORY",
      Tag: "TAG",
      ID: "IMAGE ID",
      CreatedSince: "CREATED",
      Size: "SIZE",
      Platforms: "PLATFORMS",
      Copies: "COPIES",
      Services: "SERVICES",
    },
    table: "{{.Repository}}\t{{.Tag}}\t{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.Copies}}\t{{.Services}}",
    quiet: "{{.Name}}",
    columns: ({ ID, Tags, CreatedAt, Size, Platforms, Copies, Services }) => ({
      Name: () => ID,
      Repository: () => ID.split("@", 1)[0] ?? "",
      Tag: () => Tags.join(",") || "<none>",
      ID: () => ID.slice(-64, -52),
      CreatedSince: () => `${humanDuration(nowMs - parseTimeMs(CreatedAt))} ago`,
      Size: () => formatBytes(Size),
      Platforms: () => Platforms.map(({ OS, Architecture }) => `${OS}/${Architecture}`).join(","),
      Copies: () => `${Copies.filter(({ Complete }) => Complete).length}/${Copies.length}`,
      Services: () => Services.join(","),
    }),
  };
}
