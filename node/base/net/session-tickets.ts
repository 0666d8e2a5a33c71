/**
 * TLS session tickets (RFC 5077) for a server with one context per host name. Node encrypts and decrypts tickets with
 * the keys of a connection's first context, which is chosen before the name is known. Keys that all names share would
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
 * Sets a context's ticket keys. Call it for the context of each name.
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

/** Makes a handshake's own first context use the ticket keys of a name's context. */
export function adoptTicketKeys(first: SecureContext, named: SecureContext): void {
  const handle: ContextHandle = first.context;
  handle.onticketkeycallback = named.context.onticketkeycallback;
}

export const MAX_SPARE_CONTEXTS = 256;

/** Lends each handshake a first context of its own. They are reused, because a new one takes a fifth of a handshake. */
export class FirstContexts {
  readonly #create: () => SecureContext;
  readonly #spare: SecureContext[] = [];

  constructor(create: () => SecureContext) {
    this.#create = create;
  }

  /** The context has no ticket keys. */
  take(): SecureContext {
    const context = this.#spare.pop() ?? this.#create();
    setTicketKeys(context);
    return context;
  }

  putBack(context: SecureContext): void {
    if (this.#spare.length < MAX_SPARE_CONTEXTS) this.#spare.push(context);
  }
}
