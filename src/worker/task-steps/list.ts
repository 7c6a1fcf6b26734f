// The steps of a task, in the order in which their hooks run.

import { canaryStep } from "./canary.js";
import { closedPortsStep } from "./closed-ports.js";
import { confinedImagesStep } from "./confined-images.js";
import { confinedMountsStep } from "./confined-mounts.js";
import { connectionDrainingStep } from "./connection-draining.js";
import { emulationStep } from "./emulation.js";
import { failedLogsStep } from "./failed-logs.js";
import { healthAfterPauseStep } from "./health-after-pause.js";
import { healthReportStep } from "./health-report.js";
import { hooksStep } from "./hooks.js";
import { hostPortsStep } from "./host-ports.js";
import { lateAddressStep } from "./late-address.js";
import { localRestartStep } from "./local-restart.js";
import { macAddressesStep } from "./mac-addresses.js";
import { manualStopStep } from "./manual-stop.js";
import { mountedImagesStep } from "./mounted-images.js";
import { newDirectoriesStep } from "./new-directories.js";
import { oneOffStep } from "./one-off.js";
import { oomKillsStep } from "./oom-kills.js";
import { ownerStep } from "./owner.js";
import { pauseReportStep } from "./pause-report.js";
import { payloadsStep } from "./payloads.js";
import { probeStep } from "./probe.js";
import { fetchedFilesStep, syncedFilesStep } from "./project-files.js";
import { quiesceStep } from "./quiesce.js";
import { requiredDataStep } from "./required-data.js";
import { retainedLogsStep } from "./retained-logs.js";
import { routedPortsStep } from "./routed-ports.js";
import { runOverlaysStep } from "./run-overlays.js";
import { runReadOnlyStep } from "./run-read-only.js";
import { sidecarStep } from "./sidecar.js";
import { apiSocketStep, roleSocketStep } from "./sockets.js";
import { successorPullStep } from "./successor-pull.js";
import { takeOverStep } from "./take-over.js";
import type { MakeTaskStep } from "./task-step.js";
import { unnamedVolumesStep } from "./unnamed-volumes.js";
import { volumesFromStep } from "./volumes-from.js";
import { writeGateStep } from "./write-gate.js";

export const taskSteps: readonly MakeTaskStep[] = [
  macAddressesStep,
  manualStopStep,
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
  unnamedVolumesStep,
  volumesFromStep,
  // It comes after the steps that may wait, so that the engine acts right after the check.
  requiredDataStep,
  // These come after that check, or they would put a new directory in place of lost data.
  syncedFilesStep,
  newDirectoriesStep,
  confinedMountsStep,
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
  failedLogsStep,
  retainedLogsStep,
];
