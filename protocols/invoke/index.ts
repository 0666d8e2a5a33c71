/**
 * Direct invocations between members. One long-lived stream carries all calls from one node to another. Each request
 * and response is a frame with a sequence number, so responses may arrive in any order. A request is never resent.
 */
import type { Stream } from '@libp2p/interface';
import Type from 'typebox';
import { TaskId, whole } from '../schema/fields.ts';
import { Call, CallResult } from '../schema/invocation.ts';
import { frame, write } from '../wire/writer.ts';

export const INVOKE_PROTOCOL = '/fsched/invoke/1.0.0';
export const MAX_FRAME_BYTES = 7 * 1024 ** 2;
const BATCH_BYTES = 64 * 1024;

export const InvokeRequest = Type.Object({ id: whole(), taskId: TaskId, call: Call });
export const InvokeResponse = Type.Object({ id: whole(), result: CallResult });

/** Runs a task at the end of this turn of the event loop. */
export type Soon = (task: () => void) => void;

/**
 * Returns a send function that combines the frames of one event loop turn into one write, because each write has its
 * own encryption overhead.
 */
export function batchWriter(stream: Stream, soon: Soon): (message: Uint8Array) => void {
  const frames: Uint8Array[] = [];
  let isFlushing = false;
  const flush = async (): Promise<void> => {
    while (frames.length > 0) {
      const bytes = Buffer.concat(frames.splice(0));
      for (let at = 0; at < bytes.length; at += BATCH_BYTES)
        await write(stream, bytes.subarray(at, at + BATCH_BYTES));
    }
    isFlushing = false;
  };
  return (message) => {
    frames.push(frame(message));
    if (isFlushing) return;
    isFlushing = true;
    soon(() => void flush().catch((error: Error) => stream.abort(error)));
  };
}
