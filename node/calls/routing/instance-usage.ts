/** Adds memory and CPU time to a list of this node's processes. They are read from the kernel only on request. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ProcessReport } from '../../../protocols/schema/function-activity.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { HostedProcess } from '../host/types.ts';

/** Reading blocks the event loop, so only this many processes are read in one turn. */
const READ_AT_ONCE = 4;
/** The remaining processes are listed without their usage after this time, so that the response is not late. */
const READ_WITHIN_MS = 500;

export async function withUsage(
  reports: readonly ProcessReport[],
  processes: readonly Pick<HostedProcess, 'id' | 'sample'>[],
  clock: Pick<Clock, 'nowMs'>,
): Promise<ProcessReport[]> {
  const samplers = new Map(processes.map(({ id, sample }) => [id, sample]));
  const untilMs = clock.nowMs() + READ_WITHIN_MS;
  const measured: ProcessReport[] = [];
  for (const report of reports) {
    if (measured.length > 0 && measured.length % READ_AT_ONCE === 0) await nextTurn();
    if (clock.nowMs() > untilMs) break;
    const sample = samplers.get(report.id)?.();
    const usage = sample && { memoryBytes: sample.memoryBytes, cpuSeconds: Math.round(sample.cpuMs) / 1000 };
    measured.push({ ...report, ...usage });
  }
  return [...measured, ...reports.slice(measured.length)];
}
