/** Loads and validates the REST server's TLS certificate, and checks its expiry. */
import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { CodedError } from '../../../protocols/schema/outcome.ts';
import { TICKET_KEY_BYTES } from '../../base/net/session-tickets.ts';
import { readSmallFile } from '../../base/os/small-file.ts';

export interface TlsFiles {
  /** The PEM certificate, followed by its intermediate certificates. */
  readonly certFile: string;
  /** The PEM private key, without a passphrase. */
  readonly keyFile: string;
}

/** A certificate with its matching key. */
export interface TlsPair {
  readonly secureContext: SecureContextOptions;
  readonly validFromMs: number;
  readonly validToMs: number;
}

/** The certificate or key cannot be used. The message is written for the operator. */
export class TlsError extends CodedError<'CERTIFICATE' | 'KEY' | 'MISMATCH'> {
  override readonly name = 'TlsError';
}

/** Older TLS versions are deprecated as insecure (RFC 8996). */
export const MIN_VERSION = 'TLSv1.2';
const DAY_MS = 86_400_000;
/**
 * Warn this long before the certificate expires. Automatic renewal normally happens much earlier, so a warning means
 * that renewal has failed.
 */
const WARNED_BEFORE_MS = 14 * DAY_MS;

/** @throws TlsError */
export async function loadTls({ certFile, keyFile }: TlsFiles): Promise<TlsPair> {
  const cert = await read(certFile, 'CERTIFICATE');
  const key = await read(keyFile, 'KEY');
  const certificate = attempt(
    () => new X509Certificate(cert),
    'CERTIFICATE',
    `no PEM certificate in ${certFile} (--tls-cert)`,
  );
  const privateKey = attempt(
    () => createPrivateKey(key),
    'KEY',
    `no PEM private key in ${keyFile} (--tls-key), or it has a passphrase: provide an unencrypted key`,
  );
  if (!certificate.checkPrivateKey(privateKey))
    throw new TlsError('MISMATCH', `the key in ${keyFile} does not match the certificate in ${certFile}`);
  // With the same keys, each gateway resumes the sessions of the others.
  const ticketKeys = randomBytes(TICKET_KEY_BYTES);
  const secureContext: SecureContextOptions = { cert, key, ticketKeys, minVersion: MIN_VERSION };
  // OpenSSL rejects weak keys and malformed chains here.
  attempt(() => createSecureContext(secureContext), 'CERTIFICATE', `${certFile} cannot be used`);
  return {
    secureContext,
    validFromMs: Date.parse(certificate.validFrom),
    validToMs: Date.parse(certificate.validTo),
  };
}

/** Describes a certificate that is expired, not yet valid or about to expire. Null otherwise. */
export function certificateWarning(
  { validFromMs, validToMs }: Pick<TlsPair, 'validFromMs' | 'validToMs'>,
  nowMs: number,
): { readonly refused: boolean; readonly message: string } | null {
  const advice = 'renew it and send the node SIGHUP';
  const at = (ms: number): string => new Date(ms).toISOString().slice(0, 16).replace('T', ' ');
  if (nowMs >= validToMs)
    return {
      refused: true,
      message: `the REST certificate expired at ${at(validToMs)}, so clients reject it: ${advice}`,
    };
  if (nowMs < validFromMs)
    return {
      refused: true,
      message: `the REST certificate is not valid before ${at(validFromMs)}: ${advice}, or correct the clock`,
    };
  if (nowMs < validToMs - WARNED_BEFORE_MS) return null;
  return { refused: false, message: `the REST certificate expires at ${at(validToMs)}: ${advice}` };
}

async function read(file: string, code: TlsError['code']): Promise<string> {
  try {
    return await readSmallFile(file);
  } catch (cause) {
    const flag = code === 'KEY' ? '--tls-key' : '--tls-cert';
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new TlsError(code, `${flag}: ${file} cannot be read: ${why}`, { cause });
  }
}

function attempt<T>(work: () => T, code: TlsError['code'], message: string): T {
  try {
    return work();
  } catch (cause) {
    throw new TlsError(code, message, { cause });
  }
}
