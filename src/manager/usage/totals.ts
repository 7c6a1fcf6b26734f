// Adds up the samples of tasks by node and by service.

import type { UsageSample, UsageSum } from "../../docker/index.ts";
import type { TaskUsage } from "../../gen/skep/v1/dispatcher.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";

export const noUsage: UsageSum = { NanoCPUs: 0, MemoryBytes: 0, RxBytesPerSecond: 0, TxBytesPerSecond: 0, Tasks: 0 };

export class Totals {
  readonly node = new Map<string, UsageSum>();
  readonly service = new Map<string, UsageSum>();
  readonly task = new Map<string, UsageSample>();

  /** Counts each task once. */
  add({ id, nodeId, serviceId }: Task, usage: TaskUsage): void {
    if (this.task.has(id)) return;
    const sample = {
      NanoCPUs: usage.nanoCpus,
      MemoryBytes: usage.memoryBytes,
      RxBytesPerSecond: usage.rxBytesPerSecond,
      TxBytesPerSecond: usage.txBytesPerSecond,
    };
    this.task.set(id, sample);
    this.node.set(nodeId, plus(sample, this.node.get(nodeId)));
    this.service.set(serviceId, plus(sample, this.service.get(serviceId)));
  }
}

function plus(sample: UsageSample, sum = noUsage): UsageSum {
  return {
    NanoCPUs: sum.NanoCPUs + sample.NanoCPUs,
    MemoryBytes: sum.MemoryBytes + sample.MemoryBytes,
    RxBytesPerSecond: sum.RxBytesPerSecond + sample.RxBytesPerSecond,
    TxBytesPerSecond: sum.TxBytesPerSecond + sample.TxBytesPerSecond,
    Tasks: sum.Tasks + 1,
  };
}
