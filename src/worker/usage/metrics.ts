// Offers the counters of this node's tasks to Prometheus. A series ends with its task.

import type { Metrics } from "../../base/index.js";
import type { ContainerStats } from "../../engine/index.js";
import type { UsageSampler } from "./sampler.js";

export function exposeUsage(metrics: Metrics, sampler: UsageSampler, nodeName: () => string): void {
  const values =
    (field: Exclude<keyof ContainerStats, "diskBytes">, perUnit = 1) =>
    () =>
      sampler.readings.flatMap(({ assignment: { id, serviceName, slot }, stats }) => {
        const labels = { node: nodeName(), service: serviceName, slot: String(slot), task: id };
        return stats ? [{ labels, value: stats[field] / perUnit }] : [];
      });
  // @metric {node, service, slot, task}
  metrics.collected("skep_task_cpu_seconds_total", "Processor time of a task.", values("cpuNanos", 1e9));
  // @metric {node, service, slot, task}
  metrics.collected("skep_task_memory_bytes", "Memory of a task, without inactive cache.", values("memoryBytes"));
  // @metric {node, service, slot, task}
  metrics.collected("skep_task_network_receive_bytes_total", "Bytes that a task received.", values("rxBytes"));
  // @metric {node, service, slot, task}
  metrics.collected("skep_task_network_transmit_bytes_total", "Bytes that a task sent.", values("txBytes"));
}
