// The steps of a task, in the order in which their hooks run.

import { canaryStep } from "./canary.ts";
import { closedPortsStep } from "./closed-ports.ts";
import { confinedImagesStep } from "./confined-images.ts";
import { confinedMountsStep } from "./confined-mounts.ts";
import { connectionDrainingStep } from "./connection-draining.ts";
import { emulationStep } from "./emulation.ts";
import { failedLogsStep } from "./failed-logs.ts";
import { healthAfterPauseStep } from "./health-after-pause.ts";
import { healthReportStep } from "./health-report.ts";
import { hooksStep } from "./hooks.ts";
import { hostPortsStep } from "./host-ports.ts";
import { lateAddressStep } from "./late-address.ts";
import { leaseStep } from "./lease.ts";
import { localRestartStep } from "./local-restart.ts";
import { macAddressesStep } from "./mac-addresses.ts";
import { manualStopStep } from "./manual-stop.ts";
import { mountedImagesStep } from "./mounted-images.ts";
import { newDirectoriesStep } from "./new-directories.ts";
import { oneOffStep } from "./one-off.ts";
import { oomKillsStep } from "./oom-kills.ts";
import { ownerStep } from "./owner.ts";
import { pauseReportStep } from "./pause-report.ts";
import { payloadsStep } from "./payloads.ts";
import { poolEntryStep, poolLinksStep } from "./pools.ts";
import { probeStep } from "./probe.ts";
import { fetchedFilesStep, syncedFilesStep } from "./project-files.ts";
import { quiesceStep } from "./quiesce.ts";
import { requiredDataStep } from "./required-data.ts";
import { retainedLogsStep } from "./retained-logs.ts";
import { routedPortsStep } from "./routed-ports.ts";
import { runOverlaysStep } from "./run-overlays.ts";
import { runReadOnlyStep } from "./run-read-only.ts";
import { sidecarStep } from "./sidecar.ts";
import { apiSocketStep, roleSocketStep } from "./sockets.ts";
import { startHoldStep } from "./start-hold.ts";
import { successorPullStep } from "./successor-pull.ts";
import { takeOverStep } from "./take-over.ts";
import type { MakeTaskStep } from "./task-step.ts";
import { unnamedVolumesStep } from "./unnamed-volumes.ts";
import { volumesFromStep } from "./volumes-from.ts";
import { writeGateStep } from "./write-gate.ts";

export const taskSteps: readonly MakeTaskStep[] = [
  macAddressesStep,
  manualStopStep,
  startHoldStep,
  sidecarStep,
  lateAddressStep,
  quiesceStep,
  writeGateStep,
  // Its client attaches when the other guards have nothing to wait for.
  oneOffStep,
  payloadsStep,
  fetchedFilesStep,
  roleSocketStep,
  apiSocketStep,
  hostPortsStep,
  mountedImagesStep,
  confinedImagesStep,
  poolLinksStep,
  unnamedVolumesStep,
  volumesFromStep,
  // It comes after the steps that may wait, so that the engine acts right after the check.
  requiredDataStep,
  // These come after that check, or they would put a new directory in place of lost data.
  syncedFilesStep,
  newDirectoriesStep,
  confinedMountsStep,
  poolEntryStep,
  // The steps above check the volume that it replaces.
  runOverlaysStep,
  runReadOnlyStep,
  canaryStep,
  connectionDrainingStep,
  emulationStep,
  hooksStep,
  localRestartStep,
  healthAfterPauseStep,
  closedPortsStep,
  probeStep,
  // It must see the probe's result, and not yet that of the routed ports.
  ownerStep,
  routedPortsStep,
  takeOverStep,
  pauseReportStep,
  healthReportStep,
  oomKillsStep,
  successorPullStep,
  leaseStep,
  failedLogsStep,
  retainedLogsStep,
];
