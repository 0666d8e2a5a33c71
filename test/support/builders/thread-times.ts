import type { ThreadTimes } from '../../../node/worker/process/process-port.ts';

export const threadTimes = (
  threads: readonly (readonly [cpuMs: number, queuedMs: number])[],
  rest: Partial<ThreadTimes> = {},
): ThreadTimes => ({
  live: new Map(threads.map(([cpuMs, queuedMs], id) => [String(id), { cpuMs, queuedMs }])),
  isComplete: true,
  endedCpuMs: 0,
  childFaults: 0,
  sleeps: 0,
  isAsleep: true,
  ...rest,
});
