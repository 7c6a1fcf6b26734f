// The files with which an exported stack runs under Docker Compose: its README, and the script that loads its images and
// data. Pure.

import { isStoredImage, shellQuote } from "../../base/index.ts";
import type { ReversedFile } from "../../compose/index.ts";
import { imageOf, type StackExport } from "../../docker/index.ts";
import { blobName, type Manifest } from "./layout.ts";

export function readmeOf(stack: StackExport, docker: ReversedFile, time: Date): string {
  const { Name } = stack;
  const section = (title: string, intro: string, lines: readonly string[]): string =>
    lines.length === 0 ? "" : `\n## ${title}\n\n${intro}\n\n${lines.map((line) => `- ${line}\n`).join("")}`;
  const sites = [...docker.sitePorts].map(([site, port]) => `${site}: http://127.0.0.1:${port}`);
  const networks = Object.values(docker.sections.networks).filter(({ external }) => external);
  const missing = [...omissionsOf(stack, docker), ...networks.map(({ name }) => `network ${String(name)} is external`)];
  return `# ${Name}

This is the project ${Name} with its data as of ${time.toISOString().replace(/\.\d+/, "")}. It may contain passwords, so keep it private.
${section("Before you start", "Provide these yourself. A secret or config is a file in `secrets/` or `configs/`, with mode 444.", missing)}
## Run it with Docker Compose

You need Linux and Docker Compose 2. As root, in the directory with the archive:

\`\`\`sh
tar --numeric-owner -xpf ${Name}.tar
cd ${Name}
./restore.sh && docker compose up -d
\`\`\`

\`restore.sh\` verifies the files, loads the built images, and fills the volumes. It overwrites no data. Afterwards you can delete \`data/\` and \`images/\`, and edit \`compose.yaml\` and the variables in \`env/\`. Other images are pulled from their registries.

Each service gets one container, and nothing is backed up. Scheduled jobs have the profile \`manual\`, so run them with \`docker compose run SERVICE\`.
${section("Sites", "Put a reverse proxy in front of these addresses, for HTTPS and for any passwords or allowlists in `stack.yaml`.", sites)}
## Run it on a Skep swarm

\`\`\`sh
skep stack deploy --archive ${Name}.tar
\`\`\`

That uses \`stack.yaml\`, which is the Compose file as it was deployed.
`;
}

/** What the services use and the archive lacks. The host's own paths, such as its logs, belong to no project. */
export function omissionsOf(
  { Sources, Payloads, Services, Images }: StackExport,
  { sections }: ReversedFile,
): string[] {
  const lack = (what: string, reason: string | undefined) => `${what} is not in the archive, because ${reason}`;
  const payloads = (["secret", "config"] as const).flatMap((kind) =>
    Object.values(sections[`${kind}s`]).flatMap(({ name }) => {
      const own = Payloads.find(({ Kind, Name }) => Kind === kind && Name === name);
      if (own?.Data !== undefined) return [];
      return lack(`${kind} ${String(name)}`, own ? "the export was made without --secrets" : "it is external");
    }),
  );
  const images = new Set(Services.map(({ Spec }) => imageOf(Spec)).filter(isStoredImage));
  const isHeld = (image: string) => Images.some(({ ID }) => image.endsWith(ID.slice(ID.indexOf("@"))));
  return [
    ...Sources.flatMap(({ Name, Content, Reason }) => (Content === "omitted" ? lack(Name, Reason) : [])),
    ...payloads,
    ...[...images].flatMap((image) => (isHeld(image) ? [] : lack(`image ${image}`, "it belongs to another stack"))),
  ];
}

export function restoreScriptOf({ Name, Data, Images }: Manifest, { sections }: ReversedFile): string {
  const calls = (verb: string): string =>
    Data.map(({ Parts, Target }) => {
      const key = Object.entries(sections.volumes).find(([, { name }]) => name === Target)?.[0] ?? Target;
      return `${[verb, Target, ...(verb === "fill" ? [Parts, key] : [])].map(shellQuote).join(" ")}\n`;
    }).join("");
  const tags = Images.filter(({ Platforms }) => Platforms.length > 1).map(
    (image) => `docker tag "${image.Name}-$(docker version --format '{{.Server.Arch}}')" ${image.Name}\n`,
  );
  return `#!/bin/sh
# Loads the images, and fills the volumes and the data directories. Each directory in data/ is one tar archive in parts.
set -eu
cd "$(dirname "$0")"
fail() { echo "restore.sh: $1" >&2; exit 1; }

require_new() {
  case $1 in
    ./*) [ -z "$(ls -A "$1" 2>/dev/null)" ] || fail "$1 has files already" ;;
    *) ! docker volume inspect "$1" >/dev/null 2>&1 || fail "the volume $1 exists already" ;;
  esac
}

fill() {
  case $1 in
    ./*) target=$1; mkdir -p "$target" ;;
    *) docker volume create --label com.docker.compose.project=${Name.toLowerCase()} --label "com.docker.compose.volume=$3" "$1"
       target=$(docker volume inspect --format '{{.Mountpoint}}' "$1") ;;
  esac
  for part in "$2"/*; do cat "$part"; done |
    tar -xpf - --numeric-owner --acls --xattrs --xattrs-include='*' --warning=no-timestamp -C "$target"
}

[ "$(id -u)" = 0 ] || fail "run it as root, so that the files keep their owners"
sha256sum --quiet --check SHA256SUMS || fail "the archive is truncated or damaged"
${calls("require_new")}${Images.length > 0 ? "tar -cf - -C images . | docker load\n" : ""}${tags.join("")}${calls("fill")}`;
}

/** The `manifest.json` of `docker load`. A tag names one platform, so the script chooses among several. */
export function loadManifestOf({ Images }: Manifest): string {
  const pathOf = (digest: string) => blobName(digest).replace("images/", "");
  const entries = Images.flatMap(({ Name, Platforms }) =>
    Platforms.map(({ Architecture, Config, Layers }) => ({
      Config: pathOf(Config),
      RepoTags: [Platforms.length > 1 ? `${Name}-${Architecture}` : Name],
      Layers: Layers.map(pathOf),
    })),
  );
  return JSON.stringify(entries);
}
