// All routes of the cluster's API.

import { migrationRoutes } from "../../migration/api/index.js";
import { attachRoutes } from "../attach/routes.js";
import { container, images, volume, volumes } from "../redact/engine-rules.js";
import { atEngine, engineRead, type Route } from "../route.js";
import { accessRoutes } from "./access.js";
import { auditRoutes } from "./audit.js";
import { scheduledBackupRoutes } from "./backups/backups.js";
import { backupRestoreRoutes } from "./backups/restores.js";
import { certificateRoutes } from "./certificates.js";
import { containerRoutes } from "./containers.js";
import { defaultsRoutes } from "./defaults.js";
import { distributionRoutes } from "./distribution.js";
import { drillRoutes } from "./drill.js";
import { execRoutes } from "./exec.js";
import { historyRoutes } from "./history.js";
import { imageRoutes } from "./images.js";
import { insightRoutes } from "./insight.js";
import { jobRoutes } from "./jobs/jobs.js";
import { journalRoutes } from "./journal.js";
import { labelRoutes } from "./labels.js";
import { logRoutes } from "./logs.js";
import { networkRoutes } from "./networks.js";
import { nodeRoutes } from "./nodes.js";
import { notifyRoutes } from "./notify.js";
import { oneOffRoutes } from "./one-offs.js";
import { overviewRoutes } from "./overview.js";
import { payloadRoutes } from "./payloads.js";
import { problemRoutes } from "./problems.js";
import { projectFileRoutes } from "./project-files.js";
import { projectRoutes } from "./projects.js";
import { rebalanceRoutes } from "./rebalance.js";
import { registryRoutes } from "./registries.js";
import { releaseRoutes } from "./releases.js";
import { rolloutRoutes } from "./rollouts.js";
import { rotationRoutes } from "./rotations.js";
import { serviceRoutes } from "./services.js";
import { siteRoutes } from "./sites.js";
import { stackStateRoutes } from "./stack-state.js";
import { stackRoutes } from "./stacks.js";
import { backupRoutes } from "./state-file.js";
import { swarmRoutes } from "./swarm.js";
import { swarmNetworks } from "./swarm-networks.js";
import { systemRoutes } from "./system.js";
import { taskRoutes } from "./tasks.js";
import { usageRoutes } from "./usage.js";
import { volumeArchiveRoutes } from "./volumes/archives.js";
import { directoryRoutes } from "./volumes/directories.js";
import { volumeRoutes } from "./volumes/engine.js";
import { volumeMoveRoutes } from "./volumes/moves.js";
import { swarmVolumeRoutes } from "./volumes/swarm.js";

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
  ...projectRoutes,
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
