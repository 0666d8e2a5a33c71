import type { Stream } from '@libp2p/interface';
import { ControlRequest, ControlResponse } from '../schema/messages.ts';
import type { ByteBudget } from '../wire/budget.ts';
import { decode, sendMessage } from '../wire/codec.ts';
import { type Timers, within } from '../wire/deadline.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';
import { MAX_FRAME_BYTES, SERVE_LIMIT_MS } from './index.ts';

/** Serves calls sequentially until the caller closes the stream. @throws WireError, or the error of `onRequest` */
export async function serveControl(
  stream: Stream,
  dependencies: {
    readonly timers: Timers;
    /** The calling peer's memory budget for incoming frames, shared by all of that peer's calls. */
    readonly budget?: ByteBudget;
    readonly onRequest: (request: ControlRequest) => Promise<ControlResponse>;
  },
): Promise<void> {
  const { timers, budget, onRequest } = dependencies;
  const reader = new StreamReader(stream, budget);
  const limited = <T>(exchange: () => Promise<T>) => within(stream, SERVE_LIMIT_MS, timers, exchange);
  for (;;) {
    const bytes = await limited(() => reader.frame(MAX_FRAME_BYTES));
    if (bytes === null) break;
    await limited(async () => {
      const response = await onRequest(decode(ControlRequest, bytes));
      await sendMessage(stream, ControlResponse, response, MAX_FRAME_BYTES);
    });
  }
  await finishWriting(stream);
}
