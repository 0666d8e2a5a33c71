/** What the master needs from a certificate authority. `acme.ts` implements it. Keys are PEM. */
import type { Issued } from '../../../protocols/schema/certificate.ts';
import { CodedError } from '../../../protocols/schema/outcome.ts';

export interface Account {
  readonly directory: string;
  readonly url: string;
  readonly key: string;
}

export interface Order {
  readonly name: string;
  readonly url: string;
  /** The private key of the certificate to be. */
  readonly key: string;
}

/** With `ORDER_LOST` or `ACCOUNT_LOST`, the next attempt needs a new order or account. */
export class AuthorityError extends CodedError<'FAILED' | 'ORDER_LOST' | 'ACCOUNT_LOST'> {
  override readonly name = 'AuthorityError';
  /** For how long the authority has asked not to be asked again. */
  retryAfterMs = 0;
}

/** All methods that reach the authority throw AuthorityError. */
export interface Authority {
  newKey(): Promise<string>;
  /** Creates the account of a key, and agrees to the authority's terms. */
  register(directory: string, key: string): Promise<{ readonly url: string; readonly thumbprint: string }>;
  /** Returns the URL of a new order. */
  order(account: Account, name: string): Promise<string>;
  /** Continues an order from whatever state it has. */
  complete(account: Account, order: Order, signal: AbortSignal): Promise<Issued>;
}
