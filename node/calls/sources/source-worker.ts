/** The entry point of the event source thread. Brokers' clients decompress and parse here, away from Raft. */

import { parentPort } from 'node:worker_threads';
import { systemClock as clock, systemRandom as random } from '../../base/os/adapters.ts';
import { LocalLinks } from '../gateway/call-links.ts';
import { guardSockets } from './dial-guard.ts';
import { SourceHost, type ToHost } from './host.ts';
import { KafkaSource } from './kafka/source.ts';
import type { Source, SourceContext } from './types.ts';

async function connect(context: SourceContext): Promise<Source> {
  const { sqs, kafka, rabbitmq } = context.settings;
  if (sqs) return (await import('./sqs/source.ts')).connectSqs(sqs, context);
  if (kafka) {
    const { KafkaClient } = await import('./kafka/client.ts');
    return new KafkaSource(kafka, context, new KafkaClient(kafka, context.credentials, clock));
  }
  if (rabbitmq) return (await import('./rabbitmq/source.ts')).connectRabbit(rabbitmq, context);
  throw new Error('this node does not know the broker; upgrade it');
}

const { confine, dialLocal } = guardSockets();
const links = new LocalLinks(clock, dialLocal);
const host = new SourceHost({
  confine,
  connect,
  clock,
  random,
  callGateway: (address, { tenant, functionName }, call) =>
    links.callByName(address, { tenant, reference: functionName }, call),
  sendToQueue: async (...words) => (await import('./sqs/send.ts')).sendToQueue(...words),
  send: (message) => parentPort?.postMessage(message),
});
parentPort?.on('message', (message: ToHost) => host.receive(message));
