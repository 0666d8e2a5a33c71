/**
 * TLS session tickets (RFC 5077) for a server with one context per host name. OpenSSL decrypts a ticket with the keys of
 * a connection's first context, but encrypts it with those of the name's context. Keys that all contexts share would
 * let a session continue under any name, also one without a certificate. Node does not document the callback used here.
 */
import { randomBytes } from 'node:crypto';
import type { SecureContext } from 'node:tls';

const PART_BYTES = 16;
/** The keys' name, the HMAC key and the AES key. */
export const TICKET_KEY_BYTES = 3 * PART_BYTES;

interface ContextHandle {
  enableTicketKeyCallback(): void;
  onticketkeycallback(
    name: Buffer,
    iv: Buffer,
    isNew: boolean,
  ): [isUsable: number, hmac: Uint8Array, aes: Uint8Array, name: Uint8Array, iv: Uint8Array];
}

/**
 * Sets a context's ticket keys. Call it for all contexts of a server, including the first.
 * @param keys if absent, none of the context's tickets can be used
 */
export function setTicketKeys(context: SecureContext, keys?: Uint8Array): void {
  const handle: ContextHandle = context.context;
  handle.enableTicketKeyCallback();
  handle.onticketkeycallback = (name, _iv, isNew) => {
    const all = keys ?? randomBytes(TICKET_KEY_BYTES);
    const part = (index: number): Uint8Array => all.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
    return [Number(isNew || name.equals(part(0))), part(1), part(2), part(0), randomBytes(PART_BYTES)];
  };
}

/** Makes the first context accept the tickets of a name's context, while `readHello` processes one ClientHello. */
export function withTicketKeysOf(named: SecureContext, first: SecureContext, readHello: () => void): void {
  const handle: ContextHandle = first.context;
  const own = handle.onticketkeycallback;
  handle.onticketkeycallback = named.context.onticketkeycallback;
  try {
    readHello();
  } finally {
    handle.onticketkeycallback = own;
  }
}
