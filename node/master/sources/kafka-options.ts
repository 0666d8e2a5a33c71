/** The rules for Kafka sources that depend on the time or the credentials. Pure. */
import { createSecureContext } from 'node:tls';
import type { EventSource, SourceSettings } from '../../../protocols/schema/event-source.ts';
import type { Variables } from './credentials.ts';

/** The format of a new source's events. A source keeps it, because its handler may depend on it. */
export const eventFormat = ({ kafka }: SourceSettings): Pick<EventSource, 'hasSignedHeaders'> =>
  kafka ? { hasSignedHeaders: true } : {};

export function optionsProblem(
  { kafka }: SourceSettings,
  credentials: Variables,
  nowMs: number,
): string | null {
  if ((kafka?.startAtMs ?? 0) > nowMs) return 'the start time must not be in the future';
  const { KAFKA_CLIENT_CERTIFICATE: cert, KAFKA_CLIENT_KEY: key } = credentials;
  if (kafka === undefined || (cert ?? key) === undefined) return null;
  if (!cert || !key) return 'KAFKA_CLIENT_CERTIFICATE and KAFKA_CLIENT_KEY need each other';
  if (!kafka.tls) return 'a client certificate needs TLS';
  if (key.includes('ENCRYPTED')) return 'the client key has a passphrase; remove it with "openssl pkey"';
  try {
    createSecureContext({ cert, key });
    return null;
  } catch {
    return 'the client certificate and its key must be in PEM, and belong together';
  }
}
