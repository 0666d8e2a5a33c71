/** Recommends a handler's memory and concurrency from its warm calls. It never lowers a setting. Pure. */
import { DEFAULT_SCALING } from '../../../protocols/schema/function.ts';
import type { Interference } from '../../../protocols/schema/interference.ts';
import { median } from '../../../protocols/schema/statistics.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { formatBytes } from '../../base/lib/format.ts';

const MIB = 2 ** 20;
const MEMORY_STEP_BYTES = 128 * MIB;
/** The factors of the measured peak that leave space for other events, and for simultaneous calls. */
const HEADROOM = { serial: 2, concurrent: 4 };
const MAX_CONCURRENCY = 16;
/** In a shorter call, the way to and from the process looks like waiting. */
const MIN_WAITING_SECONDS = 0.01;

export function adviseResources(
  { settings, needs, deployment }: Pick<Task, 'settings' | 'needs' | 'deployment'>,
  { aloneSeconds, cpuShare, memoryBytes: peak, obstacle }: Interference,
) {
  if (cpuShare === null || peak === 0) return undefined;
  const current = (settings?.scaling ?? DEFAULT_SCALING).concurrency;
  const mayOverlap = ['python', 'node'].includes(deployment?.handler?.runtime ?? '');
  // Other work distorts the times of calls, but not their memory.
  const isTimed = obstacle !== 'busy';
  const isRaised =
    isTimed && mayOverlap && current === 1 && cpuShare <= 0.5 && median(aloneSeconds) >= MIN_WAITING_SECONDS;
  const concurrency = isRaised ? Math.min(MAX_CONCURRENCY, Math.floor(1 / cpuShare)) : current;
  const wanted = peak * HEADROOM[concurrency === 1 ? 'serial' : 'concurrent'];
  const declared = needs?.memoryBytes ?? 0;
  const memoryBytes =
    declared >= wanted ? declared : Math.ceil(wanted / MEMORY_STEP_BYTES) * MEMORY_STEP_BYTES;
  const overlap = isRaised
    ? `so one process can serve ${concurrency} calls at once, if the code allows that`
    : `and its concurrency can stay at ${current}`;
  const computing = `It computes for ${Math.round(100 * Math.min(1, cpuShare))} % of a call, ${overlap}. `;
  return {
    settings: { memoryBytes, ...(isTimed && { concurrency }) },
    text: `${isTimed ? computing : ''}It used ${formatBytes(peak)} of memory, so ${formatBytes(memoryBytes)} suits events like this one.`,
    flags: [
      ...(memoryBytes === declared ? [] : [`--memory ${memoryBytes / MIB}MiB`]),
      ...(isRaised ? [`--concurrency ${concurrency}`] : []),
    ],
  };
}
