/** Identifies messages: for the idempotency keys of their runs, and to recognise a redelivery. Pure. */
import { createHash } from 'node:crypto';
import type { Message } from '../../../base/net/broker.ts';

/** Headers are ASCII, so no client can send a key with this prefix. */
const PREFIX = '✉';

const hashOf = (...fields: unknown[]) => createHash('sha256').update(JSON.stringify(fields));

/** Returns a fingerprint that is equal for all deliveries of one message. */
export const fingerprintOf = ({ id, replyTo, correlationId, failures, body }: Message): string =>
  hashOf(id, replyTo, correlationId, failures).update(body).digest('hex');

/**
 * Returns the idempotency key of a message's run. The key is the same on every master and in every release.
 * @param id the message's id, or a random one if it has none
 * @param repeat distinguishes the runs of a dead-lettered message that is republished with an unchanged failure count
 */
export function runKey(
  triggerId: string,
  id: string,
  { failures, body }: Pick<Message, 'failures' | 'body'>,
  repeat: number,
): string {
  const hash =
    repeat === 0 ? hashOf(triggerId, id, failures) : hashOf(triggerId, id, failures, repeat).update(body);
  return `${PREFIX} ${hash.digest('hex')}`;
}
