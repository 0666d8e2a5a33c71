/** The secrets that a tenant or stage stores once, for the functions that name them. */
import Type from 'typebox';
import { listOf, moment, type Value, whole } from './fields.ts';
import { MAX_SECRET_VARIABLES, SealedSecret } from './secret.ts';
import { TenantName } from './tenant.ts';
import { Actor } from './token.ts';
import { Untrusted } from './trust.ts';

/** Its name is that of a secret variable. */
const StoredSecret = Type.Object({
  ...SealedSecret.properties,
  createdAtMs: moment(),
  /** When it last got another value, or began to hide one that previews share. */
  replacedAtMs: Type.Optional(moment()),
  updatedBy: Actor,
  untrusted: Untrusted,
});
export type StoredSecret = Value<typeof StoredSecret>;

export const SecretStore = Type.Object({
  tenant: TenantName,
  /** Starts at 1, and rises by one with every change. */
  revision: whole({ minimum: 1 }),
  secrets: listOf(StoredSecret, MAX_SECRET_VARIABLES),
  /** When a secret was last deleted. */
  removedAtMs: Type.Optional(moment()),
});
export type SecretStore = Value<typeof SecretStore>;

/**
 * Fails with `STALE` unless it is the next revision, and with `IN_USE` if a version that serves would lack a secret.
 */
export const SecretsPut = Type.Object({ type: Type.Literal('secrets-put'), store: SecretStore });
