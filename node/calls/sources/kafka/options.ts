/** The options and the errors of the Kafka client. */
import { type BaseOptions, findErrorBy } from '@platformatic/kafka';
import type { BrokerCredentials, KafkaTopic } from '../../../../protocols/schema/event-source.ts';
import { parseBroker } from '../../../../protocols/schema/event-source-fields.ts';
import { reasonOf } from '../../../base/net/broker.ts';

export function clientOptions(
  { brokers, tls, sasl }: KafkaTopic,
  credentials: BrokerCredentials,
): BaseOptions {
  const { KAFKA_USERNAME: username, KAFKA_PASSWORD: password, KAFKA_CA_CERTIFICATE: ca } = credentials;
  const { KAFKA_CLIENT_CERTIFICATE: cert, KAFKA_CLIENT_KEY: key } = credentials;
  if (sasl !== null && !(username && password))
    throw new Error('neither the trigger nor its function has KAFKA_USERNAME and KAFKA_PASSWORD');
  return {
    clientId: 'fsched',
    bootstrapBrokers: brokers.flatMap((broker) => parseBroker(broker) ?? []),
    // The consumer reconnects after these retries, and shows the error meanwhile.
    retries: 4,
    retryDelay: 250,
    // A join takes as long as the slowest member of the group.
    requestTimeout: 60_000,
    ...(tls && { tls: { ...(ca && { ca }), ...(cert && key && { cert, key }) } }),
    ...(sasl !== null && username && password && { sasl: { mechanism: sasl, username, password } }),
  };
}

const CAUSES = {
  SASL_AUTHENTICATION_FAILED: 'the user name or password is wrong',
  UNSUPPORTED_SASL_MECHANISM: 'the broker does not offer this SASL mechanism',
  ILLEGAL_SASL_STATE: 'this listener of the broker does not use SASL',
  UNKNOWN_TOPIC_OR_PARTITION: 'the topic does not exist',
  TOPIC_AUTHORIZATION_FAILED: 'the user lacks a permission on the topic',
  GROUP_AUTHORIZATION_FAILED: 'the user lacks the Read permission on the consumer group',
  MESSAGE_TOO_LARGE: 'a record is too large for the dead-letter topic',
} as const;

/** Whether an error would also occur on every other broker and partition. */
export const isRefusal = (error: unknown): boolean =>
  Object.keys(CAUSES).some((code) => findErrorBy(error as Error, 'apiId', code));

/** The client wraps the cause in errors that only say which operation has failed. */
export function explain(error: unknown): Error {
  const known = Object.entries(CAUSES).find(([code]) => findErrorBy(error as Error, 'apiId', code));
  if (known !== undefined) return new Error(`${known[1]} (${known[0]})`);
  let inner = error;
  for (let depth = 0; depth < 16; depth++) inner = Object(inner).errors?.[0] ?? Object(inner).cause ?? inner;
  const reason = reasonOf(inner);
  // biome-ignore lint/plugin: The message is the Kafka client's.
  if (reason.startsWith('Unknown topic')) return new Error(CAUSES.UNKNOWN_TOPIC_OR_PARTITION);
  // biome-ignore lint/plugin: The message is the Kafka client's.
  const isClosed = /closed|ECONNRESET/i.test(reason);
  return new Error(
    isClosed
      ? `${reason}; if this lasts, check the TLS and SASL settings, and any client certificate`
      : reason,
  );
}

export const explained = <T>(request: Promise<T>): Promise<T> =>
  request.catch((error: unknown) => Promise.reject(explain(error)));
