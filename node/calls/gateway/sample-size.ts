/** Reads a call's input size without stalling the gateway. */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { asBuffer } from '../../base/lib/bytes.ts';
import type { Pace } from '../../base/lib/turns.ts';
import { runJob } from '../../base/os/payload-thread.ts';
import { isExamined, rulesOf, type SizedTask, sizeIn } from '../../code/runtimes/event-size.ts';

/** Like `sampleSize`, but a large event is examined in a thread. */
export const sampleSizeAside = (
  task: SizedTask & Pick<Task, 'tenant'>,
  event: Uint8Array,
  pace: Pace,
): number | null | Promise<number | null> =>
  isExamined(task, event)
    ? runJob({ tenant: tenantOf(task), pace }, sizeIn, asBuffer(event), rulesOf(task))
    : null;
