/** The buffer collector of this process. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { bufferCollector } from '../lib/buffer-collector.ts';
import { systemClock } from './adapters.ts';

let collect: NodeJS.GCFunction | undefined;

function exposeCollector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}

/** Call this often while moving many bytes. */
export const collectBuffers = bufferCollector({
  externalBytes: () => getHeapStatistics().external_memory,
  collectYoung() {
    collect ??= exposeCollector();
    collect({ type: 'minor' });
  },
  clock: systemClock,
});
