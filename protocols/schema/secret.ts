/**
 * Function secrets: their plaintext form, their encrypted (sealed) form in the log, and the cluster key that encrypts
 * them.
 */
import Type from 'typebox';
import { bytes, listOf, nullable, type Value, whole } from './fields.ts';

/** The limit for one secret. */
export const MAX_SECRET_BYTES = 64 * 1024;
/** The limit for all secrets of a task or a run, which are replicated in the log. */
export const MAX_SECRETS_BYTES = 256 * 1024;
/** The maximum size of the secrets as JSON, allowing for base64 and white space. */
export const MAX_SECRETS_JSON_BYTES = 2 * MAX_SECRETS_BYTES;
export const MAX_SECRETS = 32;

export const SECRET_NAME_RULE = 'a letter or "_", then up to 63 letters, digits, "_", "." or "-"';
const FILE_NAME = '^[A-Za-z_][A-Za-z0-9_.-]{0,63}$';
/** A secret's name, which is also the name of the file from which the program reads the secret. */
export const SecretName = Type.String({
  pattern: FILE_NAME,
  description: 'Name of a secret.',
  'x-expected': SECRET_NAME_RULE,
  examples: ['DB_PASSWORD'],
});

export const VARIABLE_RULE = 'only letters, digits and "_", and does not start with a digit, FSCHED_ or LD_';
export const VariableName = Type.String({
  pattern: '^(?!FSCHED_|LD_)[A-Za-z_][A-Za-z0-9_]{0,127}$',
  'x-expected': VARIABLE_RULE,
});

export const MAX_SECRET_VARIABLES = 256;
const VARIABLE_PREFIX = 'env:';
/** A task's secret named `env:NAME` becomes the environment variable NAME instead of a file. */
const StoredName = Type.String({ pattern: `${FILE_NAME}|^env:[A-Za-z_][A-Za-z0-9_]{0,127}$` });

export const secretNameOf = (variable: string): string => `${VARIABLE_PREFIX}${variable}`;
export const secretVariable = (name: string, text: string): Secret => ({
  name: secretNameOf(name),
  value: new TextEncoder().encode(text),
});
/** Returns the name of the environment variable that a secret becomes, or null if the secret becomes a file. */
export const variableOf = (secretName: string): string | null =>
  secretName.startsWith(VARIABLE_PREFIX) ? secretName.slice(VARIABLE_PREFIX.length) : null;

export const Secret = Type.Object({ name: StoredName, value: bytes(MAX_SECRET_BYTES) });
/** A decrypted secret on its way to a program. It is never written to the log or to disk, and never displayed. */
export type Secret = Value<typeof Secret>;

export const KEY_BYTES = 32;
/** The key that encrypts the cluster's secrets. The key is never written to the log; only its id is. */
export const ClusterKey = bytes(KEY_BYTES, KEY_BYTES);

/** The id of a cluster key. It is derived from the key, so it identifies exactly one key. */
export const KeyId = Type.String({ pattern: '^[0-9a-f]{32}$', 'x-expected': 'the id of a cluster key' });
export type KeyId = Value<typeof KeyId>;

export const SealedSecret = Type.Object({
  name: StoredName,
  size: whole({ maximum: MAX_SECRET_BYTES }),
  /**
   * `box` is the nonce, tag and ciphertext in base64. `sealed` becomes null once the run that owns the secret
   * finishes.
   */
  sealed: nullable(Type.Object({ keyId: KeyId, box: Type.String({ maxLength: 2 * MAX_SECRET_BYTES }) })),
});
/** A secret as the log and the state store it. It can be decrypted only for the task or run that it was sealed for. */
export type SealedSecret = Value<typeof SealedSecret>;
export const SealedSecrets = listOf(SealedSecret, MAX_SECRETS + MAX_SECRET_VARIABLES);
