// The JSON of a project's record.

import type { StackDeclaration, StackRecord } from "../../docker/index.ts";
import type { ImageBuild, Project, ProjectDeclaration } from "../../gen/skep/v1/projects.ts";
import { buildsByTag } from "../../manager/control/index.ts";

/** `builds`: by the service's name. */
export function encodeProject(project: Project, builds: ReadonlyMap<string, ImageBuild>): StackRecord {
  const { sent, accepted, hadDefaults, declared, externalVolumes } = project;
  return {
    Builds: [...builds].map(([Service, build]) => ({ Service, ...encodeBuild(build) })),
    Images: buildsByTag(project).map(({ build, replaces, declinedBy }) => ({
      ...encodeBuild(build),
      // `replaces` lists the images that ran when the build was chosen. `declinedBy` lists the services whose image a
      // user has changed since.
      Replaces: declinedBy.length > 0 ? [] : replaces,
    })),
    Sent: sent,
    Accepted: accepted,
    HadDefaults: hadDefaults,
    ...(declared && { Declared: encodeDeclaration(declared) }),
    ExternalVolumes: externalVolumes,
  };
}

function encodeBuild({ tag, image, platforms }: ImageBuild = { tag: "", image: "", platforms: [] }) {
  const Platforms = platforms.map(({ architecture, os }) => ({ Architecture: architecture, OS: os }));
  return { Tag: tag, Image: image, Platforms };
}

function encodeDeclaration({
  services,
  volumes,
  externalObjects,
  paths,
  writtenPaths,
  filePaths,
  linkedPaths,
  source,
}: ProjectDeclaration): StackDeclaration {
  return {
    Services: services.map(({ name, key, dependsOn, awaits, restartsWith }) => ({
      Name: name,
      Key: key,
      DependsOn: dependsOn,
      Awaits: awaits,
      RestartsWith: restartsWith,
    })),
    Volumes: volumes.map(({ name, isExternal }) => ({ Name: name, External: isExternal })),
    ExternalObjects: externalObjects,
    ...(paths.length > 0 && { Paths: paths }),
    ...(writtenPaths.length > 0 && { WrittenPaths: writtenPaths }),
    ...(filePaths.length > 0 && { FilePaths: filePaths }),
    ...(linkedPaths.length > 0 && { LinkedPaths: linkedPaths.map(({ paths }) => ({ Paths: paths })) }),
    ...(source && {
      Source: { Directory: source.directory, DirectoryID: source.directoryId, RepositoryIDs: source.repositoryIds },
    }),
  };
}
