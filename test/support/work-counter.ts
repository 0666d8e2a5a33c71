/** Counts how often each function of the daemon's source runs. Unlike a time, the counts are repeatable. */
import { Session } from 'node:inspector/promises';

const SOURCE = new URL('../../', import.meta.url).href;

/** Returns the number of calls of each function during `work`, by its file, name and offset. */
export async function callsDuring(work: () => Promise<unknown>): Promise<ReadonlyMap<string, number>> {
  const session = new Session();
  session.connect();
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.startPreciseCoverage', { callCount: true });
    await work();
    const { result } = await session.post('Profiler.takePreciseCoverage');
    const counts = new Map<string, number>();
    for (const { url, functions } of result) {
      const file = url.replace(SOURCE, '');
      if (!/^(?:node|protocols|predictor)\//.test(file)) continue;
      for (const { functionName, ranges } of functions)
        counts.set(`${file} ${functionName}@${ranges[0]?.startOffset}`, ranges[0]?.count ?? 0);
    }
    return counts;
  } finally {
    session.disconnect();
  }
}
