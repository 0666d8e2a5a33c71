/**
 * `loop-lag.ts` preloads this module into daemons. On SIGUSR2 it writes the event-loop lag since the previous signal,
 * in milliseconds.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

const RESOLUTION_MS = 1;

if (isMainThread) {
  const lag = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  lag.enable();
  process.on('SIGUSR2', () => {
    // Every reading includes the sampling interval, which is subtracted here.
    const [p99, max] = [lag.percentile(99), lag.max].map((ns) => ns / 1e6 - RESOLUTION_MS);
    lag.reset();
    writeFileSync(join(process.env.LAG_DIRECTORY, `${process.pid}.json`), JSON.stringify({ p99, max }));
  });
}
