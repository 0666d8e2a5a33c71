/** AWS::Lambda::EventSourceMapping. */
import { connect, readKafkaConfig, readSharedKeys } from '../aws/event-sources.ts';
import { EFFECTS, labelOf } from '../aws/lambda-parts.ts';
import type { Draft } from './draft.ts';
import type { Resources } from './resources.ts';

const STREAMS = [
  'AWS::DynamoDB::Table',
  'AWS::DynamoDB::GlobalTable',
  'AWS::Kinesis::Stream',
  'AWS::MSK::Cluster',
];

export function readMappings(resources: Resources, draft: Draft): void {
  resources.each('AWS::Lambda::EventSourceMapping', (id, properties) => {
    const arn = properties.get('EventSourceArn');
    const kafka = properties.get('SelfManagedEventSource');
    if (resources.idIn(arn.raw, ...STREAMS) !== undefined) return EFFECTS.event;
    const target = draft.target(properties.get('FunctionName'));
    if (target === undefined) return EFFECTS.foreign;
    const connection = {
      name: labelOf(draft.name, id),
      planned: target.planned,
      functionName: target.reference,
    };
    const config = properties.get('SelfManagedKafkaEventSourceConfig');
    const source = connect(properties, connection, (queue) => ({
      ...readSharedKeys(properties),
      ...(kafka.isSet
        ? readKafkaConfig(kafka.get('Endpoints').get('KafkaBootstrapServers'), config)
        : { EventSourceArn: queue ?? arn.required() }),
    }));
    if (typeof source === 'string') return source;
    draft.addSource(source);
    return null;
  });
}
