import type { Stream } from '@libp2p/interface';
import type { Call, CallResult } from '../schema/invocation.ts';
import type { ByteBudget } from '../wire/budget.ts';
import { decode } from '../wire/codec.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting, writable } from '../wire/writer.ts';
import type { Soon } from './frames.ts';
import { batchWriter } from './frames.ts';
import { InvokeRequest, InvokeResponse, MAX_FRAME_BYTES } from './index.ts';

export interface InvokeHandlerDependencies {
  readonly soon: Soon;
  readonly budget: ByteBudget;
  readonly onCall: (taskId: string, call: Call) => Promise<CallResult>;
}

/** Serves calls concurrently until the caller ends the stream. @throws WireError */
export async function serveInvocations(
  stream: Stream,
  { soon, budget, onCall }: InvokeHandlerDependencies,
): Promise<void> {
  const reader = new StreamReader(stream, budget);
  const send = batchWriter(stream, InvokeResponse, soon);
  for (;;) {
    // Apply back-pressure: start no more calls while the caller is not reading its responses.
    await writable(stream);
    const bytes = await reader.gatheredFrame(MAX_FRAME_BYTES);
    if (bytes === null) return finishWriting(stream);
    const { id, taskId, call } = decode(InvokeRequest, bytes);
    onCall(taskId, call)
      .then((result) => send({ id, result }))
      .catch((error: Error) => stream.abort(error));
  }
}
