/** The adapter for RabbitMQ, over AMQP 0-9-1 with amqplib. */
import { toDelivery } from './amqp-delivery.ts';
import { openLink } from './amqp-link.ts';
import { Publisher } from './amqp-publisher.ts';
import { checkQueue } from './amqp-queue-check.ts';
import { keepRawProperties } from './amqp-raw.ts';
import type { Broker, ConnectBroker } from './broker.ts';

export function connectAmqp(
  ...[{ url, queue, deadLetterQueue, prefetch }, { credentials, permit }, signal]: Parameters<ConnectBroker>
): Broker {
  const endpoint = { url, permit, credentials, signal };
  const publisher = new Publisher(endpoint, deadLetterQueue);
  return {
    get blocked() {
      return publisher.blocked;
    },
    async check() {
      (await openLink(endpoint, (link) => checkQueue(link, queue))).close();
      // Without a dead-letter queue, the trigger publishes only requested replies, so skip the permission check.
      if (deadLetterQueue !== null) await publisher.check();
    },
    async consume(onDelivery) {
      const { closed } = await openLink(endpoint, async (link) => {
        await checkQueue(link, queue);
        keepRawProperties(link.connection);
        await link.channel.prefetch(prefetch);
        await link.channel.consume(queue, (message) => {
          if (message === null) link.close(new Error(`queue ${queue} was deleted or became unavailable`));
          else if (!link.closed.aborted) onDelivery(toDelivery(message, link, publisher));
        });
      });
      return closed;
    },
  };
}
