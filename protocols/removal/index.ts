/**
 * Lets a node ask whether it was removed from its cluster. Members accept nothing else from a removed node, and send it
 * no log entries. No proof is needed, because Noise authenticates both peer ids.
 *
 *     RemovalQuery -> ; <- RemovalVerdict
 */
import type { Stream } from '@libp2p/interface';
import Type from 'typebox';
import { ClusterId, NodeId, type Value } from '../schema/fields.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { type Timers, within } from '../wire/deadline.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting } from '../wire/writer.ts';

export const REMOVAL_PROTOCOL = '/fsched/removal/1.0.0';
const MAX_FRAME_BYTES = 512;
const LIMIT_MS = 5_000;

const RemovalQuery = Type.Object({ clusterId: ClusterId, node: NodeId });
export type RemovalQuery = Value<typeof RemovalQuery>;

/** `isRemoved` is also false if the responder cannot be sure, or if the peer may not ask. */
const RemovalVerdict = Type.Object({ isRemoved: Type.Boolean() });

/** Sends the query over a new stream, and closes the stream. @throws WireError */
export function queryRemoval(stream: Stream, query: RemovalQuery, timers: Timers): Promise<boolean> {
  const reader = new StreamReader(stream);
  return within(stream, LIMIT_MS, timers, async () => {
    await sendMessage(stream, RemovalQuery, query, MAX_FRAME_BYTES);
    const { isRemoved } = await readMessage(reader, RemovalVerdict, MAX_FRAME_BYTES);
    await finishWriting(stream);
    return isRemoved;
  });
}

/** Serves one stream. @throws WireError */
export function serveRemoval(
  stream: Stream,
  onQuery: (query: RemovalQuery) => Promise<boolean>,
  timers: Timers,
): Promise<void> {
  const reader = new StreamReader(stream);
  return within(stream, LIMIT_MS, timers, async () => {
    const isRemoved = await onQuery(await readMessage(reader, RemovalQuery, MAX_FRAME_BYTES));
    await sendMessage(stream, RemovalVerdict, { isRemoved }, MAX_FRAME_BYTES);
    await finishWriting(stream);
  });
}
