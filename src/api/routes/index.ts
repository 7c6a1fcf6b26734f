// All routes of the cluster's API.

import { migrationRoutes } from "../../migration/api/index.ts";
import { attachRoutes } from "../attach/routes.ts";
import { container, images, volume, volumes } from "../redact/engine-rules.ts";
import { atEngine, engineRead, type Route } from "../route.ts";
import { accessRoutes } from "./access.ts";
import { auditRoutes } from "./audit.ts";
import { scheduledBackupRoutes } from "./backups/backups.ts";
import { backupRestoreRoutes } from "./backups/restores.ts";
import { certificateRoutes } from "./certificates.ts";
import { containerRoutes } from "./containers.ts";
import { defaultsRoutes } from "./defaults.ts";
import { distributionRoutes } from "./distribution.ts";
import { drillRoutes } from "./drill.ts";
import { erasureRoutes } from "./erasure.ts";
import { execRoutes } from "./exec.ts";
import { exportRoutes } from "./export.ts";
import { historyRoutes } from "./history.ts";
import { imageRoutes } from "./images.ts";
import { insightRoutes } from "./insight.ts";
import { jobRoutes } from "./jobs/jobs.ts";
import { journalRoutes } from "./journal.ts";
import { labelRoutes } from "./labels.ts";
import { logRoutes } from "./logs.ts";
import { networkRoutes } from "./networks.ts";
import { nodeRoutes } from "./nodes.ts";
import { notifyRoutes } from "./notify.ts";
import { oneOffRoutes } from "./one-offs.ts";
import { overviewRoutes } from "./overview.ts";
import { payloadRoutes } from "./payloads.ts";
import { problemRoutes } from "./problems.ts";
import { projectFileRoutes } from "./project-files.ts";
import { projectRoutes } from "./projects.ts";
import { rebalanceRoutes } from "./rebalance.ts";
import { registryRoutes } from "./registries.ts";
import { releaseRoutes } from "./releases.ts";
import { rolloutRoutes } from "./rollouts.ts";
import { rotationRoutes } from "./rotations.ts";
import { serviceRoutes } from "./services.ts";
import { siteRoutes } from "./sites.ts";
import { stackStateRoutes } from "./stack-state.ts";
import { stackRoutes } from "./stacks.ts";
import { backupRoutes } from "./state-file.ts";
import { swarmRoutes } from "./swarm.ts";
import { swarmNetworks } from "./swarm-networks.ts";
import { systemRoutes } from "./system.ts";
import { taskRoutes } from "./tasks.ts";
import { usageRoutes } from "./usage.ts";
import { volumeArchiveRoutes } from "./volumes/archives.ts";
import { directoryRoutes } from "./volumes/directories.ts";
import { volumeRoutes } from "./volumes/engine.ts";
import { volumeMoveRoutes } from "./volumes/moves.ts";
import { swarmVolumeRoutes } from "./volumes/swarm.ts";

export const routes: readonly Route[] = [
  ...systemRoutes,
  ...swarmRoutes,
  ...defaultsRoutes,
  ...nodeRoutes,
  ...serviceRoutes,
  ...historyRoutes,
  ...rolloutRoutes,
  ...jobRoutes,
  ...labelRoutes,
  ...rebalanceRoutes,
  ...taskRoutes,
  ...logRoutes,
  ...execRoutes,
  ...oneOffRoutes,
  ...registryRoutes,
  ...certificateRoutes,
  ...distributionRoutes,
  ...accessRoutes,
  ...containerRoutes,
  ...networkRoutes,
  ...attachRoutes,
  ...Object.values(swarmNetworks),
  ...volumeRoutes,
  ...swarmVolumeRoutes,
  ...directoryRoutes,
  ...volumeMoveRoutes,
  ...volumeArchiveRoutes,
  ...backupRestoreRoutes,
  ...scheduledBackupRoutes,
  ...stackRoutes,
  ...stackStateRoutes,
  ...releaseRoutes,
  ...erasureRoutes,
  ...projectRoutes,
  ...exportRoutes,
  ...insightRoutes,
  ...overviewRoutes,
  ...problemRoutes,
  ...siteRoutes,
  ...notifyRoutes,
  ...usageRoutes,
  ...auditRoutes,
  ...journalRoutes,
  ...backupRoutes,
  ...drillRoutes,
  ...imageRoutes,
  ...projectFileRoutes,
  ...migrationRoutes,
  ...payloadRoutes,
  ...rotationRoutes,
  // The router declares all other requests to the engine as a whole.
  engineRead("/images/json", "engine", images),
  engineRead("/volumes", "volume", volumes),
  engineRead("/volumes/{id}", "volume", volume),
  engineRead("/containers/{id}/json", "container", container),
  engineRead("/containers/{id}/stats", "container", "nothing"),
  atEngine("POST", "/containers/{id}/exec", ["exec", "container", "admin"]),
];
