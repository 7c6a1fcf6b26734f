// Puts the host ports of a task behind the host's firewall, and publishes those of a task in an overlay network. The
// engine chooses some ports only at the start.

import { PublishMode } from "../../gen/skep/v1/specs.ts";
import { hasOverlayHostPorts, portStatus } from "../container/ports.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const hostPortsStep: MakeTaskStep = (task, modules) => {
  const ports = task.assignment.endpoint?.ports.filter(({ publishMode }) => publishMode === PublishMode.HOST) ?? [];
  const publishPorts = hasOverlayHostPorts(task.assignment) ? modules.publishPorts : undefined;
  const { guardPorts } = modules;
  if (ports.length === 0 || !(publishPorts || guardPorts)) return undefined;
  return {
    async beforeStart() {
      if (guardPorts) await guardPorts();
      await publishPorts?.(task.name, task.waits);
    },
    async afterStart(signal) {
      // 0 lets the engine choose the port. Its number is known only after the start, so the firewall is updated again.
      if (guardPorts && ports.some(({ publishedPort }) => publishedPort === 0)) {
        await task.container.inspect(signal);
        const { observed } = task.container;
        if (!("kind" in observed)) task.chosenPorts = portStatus(observed.ports);
        await guardPorts();
      }
      await publishPorts?.(task.name, signal);
    },
  };
};
