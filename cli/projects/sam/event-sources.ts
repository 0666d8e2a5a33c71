/** SAM's events that come from a queue or a topic. */
import {
  type Connection,
  connectEvent,
  connectNotification,
  isNotDisabled,
  readKafkaConfig,
  readSharedKeys,
} from '../aws/event-sources.ts';
import type { PlannedSource } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';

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
        ...readKafkaConfig(settings.get('KafkaBootstrapServers'), settings),
      }));
    case 'S3':
      return connectNotification(event, connection, 's3');
    case 'SNS': {
      // With a queue of its own, the function gets SQS events.
      const own = settings.get('SqsSubscription');
      return connectNotification(event, connection, own.raw ? null : 'sns', () =>
        isNotDisabled(own, 'Enabled'),
      );
    }
    case 'EventBridgeRule':
    case 'CloudWatchEvent': {
      const isEnabled = (): boolean =>
        isNotDisabled(settings, 'Enabled') && settings.get('State').settled() !== 'DISABLED';
      return connectNotification(event, connection, 'eventbridge', isEnabled);
    }
    default:
      return [];
  }
}
