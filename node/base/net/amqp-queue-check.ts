/**
 * Checks that a trigger can consume a queue. AMQP cannot query a queue's type or a user's permissions, and a trial
 * delivery would count against a message's delivery limit. The check therefore asks to consume from a stream offset.
 * RabbitMQ first verifies the permission, and then refuses the offset unless the queue is a stream.
 */
import { ACCESS_REFUSED, type Link, onSpareChannel, PRECONDITION_FAILED, replyCodeOf } from './amqp-link.ts';

const OFFSET = 'x-stream-offset';

export async function checkQueue(link: Link, queue: string): Promise<void> {
  await link.channel.checkQueue(queue);
  if (!hasStreams(link)) return;
  const refusal = await onSpareChannel(link, async (channel) => {
    await channel.prefetch(1);
    await channel.consume(queue, () => {}, { arguments: { [OFFSET]: 'next' } });
  }).then(
    () => null,
    (error: Error) => error,
  );
  const problem = problemOf(queue, refusal);
  if (problem !== null) throw problem;
}

/**
 * Returns why a trigger cannot consume the queue, or null if it can.
 * @param refusal the broker's error for the request with a stream offset; null if the broker accepted the request
 */
export function problemOf(queue: string, refusal: Error | null): Error | null {
  // A stream queue also refuses consumers while it is starting, and on a broker node that has no replica of it.
  // biome-ignore lint/plugin: The message is the broker's.
  if (refusal === null || refusal.message.includes('does not have a replica'))
    return new Error(
      `queue ${queue} is a stream, and a trigger would miss what is published while it is disconnected; bind a quorum or classic queue to the same exchange, and use that`,
    );
  const code = replyCodeOf(refusal);
  if (code === ACCESS_REFUSED)
    return new Error(`the broker user cannot consume from queue ${queue}; give it the read permission on it`);
  // biome-ignore lint/plugin: The message is the broker's.
  return code === PRECONDITION_FAILED && refusal.message.includes(OFFSET) ? null : refusal;
}

/**
 * Whether the broker is RabbitMQ 3.9 or later. Any other broker would ignore the stream offset and deliver a message.
 */
function hasStreams({ connection }: Link): boolean {
  const { product, version } = connection.connection.serverProperties;
  return product === 'RabbitMQ' && version.localeCompare('3.9', 'en', { numeric: true }) >= 0;
}
