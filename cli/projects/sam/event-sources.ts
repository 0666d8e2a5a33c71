/** SAM's events that come from a queue or a topic. */
import {
  type Connection,
  connectEvent,
  connectNotification,
  kafkaKeys,
  readSharedKeys,
} from '../event-sources.ts';
import type { PlannedSource } from '../plan.ts';
import type { Section } from '../section.ts';

export function readSourceEvent(type: string, event: Section, connection: Connection): PlannedSource[] {
  const settings = event.get('Properties');
  switch (type) {
    case 'SQS': {
      const own = settings.get('Queue');
      return connectEvent(event, connection, (queue) => ({
        ...readSharedKeys(settings),
        EventSourceArn: queue ?? own.required(),
      }));
    }
    case 'SelfManagedKafka':
      return connectEvent(event, connection, () => ({
        ...readSharedKeys(settings),
        ...kafkaKeys(settings.get('KafkaBootstrapServers'), settings.get('ConsumerGroupId')),
      }));
    case 'S3':
      return connectNotification(event, connection, 's3');
    case 'SNS':
      // With a queue of its own, the function gets SQS events.
      return connectNotification(event, connection, settings.get('SqsSubscription').raw ? null : 'sns');
    case 'EventBridgeRule':
    case 'CloudWatchEvent':
      return connectNotification(event, connection, 'eventbridge');
    default:
      return [];
  }
}
