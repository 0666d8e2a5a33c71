/** Writes a run's output in the format of `output-frames.ts`. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { OutputChunk } from '../service/run-output.ts';
import { MAX_FRAME_BYTES, type OutputFrame } from './output-frames.ts';

const line = (frame: OutputFrame): string => `${JSON.stringify(frame)}\n`;

export interface FramingOptions {
  readonly heartbeatMs: number;
  readonly isTruncated: () => Promise<boolean>;
  readonly clock: Clock;
}

export async function* frameOutput(
  content: AsyncIterable<OutputChunk>,
  { heartbeatMs, isTruncated, clock }: FramingOptions,
): AsyncGenerator<string> {
  const chunks = content[Symbol.asyncIterator]();
  for (let pending = chunks.next(); ;) {
    const arrived = new AbortController();
    const next = await Promise.race([pending, pause(clock, heartbeatMs, arrived.signal)]).finally(() =>
      arrived.abort(),
    );
    if (!next) {
      yield line({ type: 'heartbeat' });
      continue;
    }
    if (next.done) break;
    const { attempt, position, length } = next.value;
    for (let at = 0; at < length; at += MAX_FRAME_BYTES) {
      const base64 = Buffer.from(next.value.subarray(at, at + MAX_FRAME_BYTES)).toString('base64');
      yield line({ type: 'data', attempt, offset: position + at, base64 });
      await nextTurn();
    }
    pending = chunks.next();
  }
  yield line({ type: 'end', truncated: await isTruncated() });
}
