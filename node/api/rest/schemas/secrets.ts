/** Parses secrets, which are submitted as `{"NAME": "base64"}` in a JSON body or in a field of the upload form. */
import { isValid } from '../../../../protocols/schema/check.ts';
import {
  MAX_SECRET_BYTES,
  MAX_SECRETS,
  MAX_SECRETS_BYTES,
  SECRET_NAME_RULE,
  type Secret,
  SecretName,
  variableOf,
} from '../../../../protocols/schema/secret.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import { textList, textMap } from './fields.ts';

export const SecretsField = textMap({
  description: `Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: ${MAX_SECRETS} secrets, ${MAX_SECRET_BYTES / 1024} KiB each, ${MAX_SECRETS_BYTES / 1024} KiB in total.`,
  'x-expected': 'an object that maps names to base64 strings',
  examples: [{ DB_PASSWORD: 'aHVudGVyMg==' }],
});

/** Responses contain only the names of secrets, never their values. */
export const SecretNames = textList('Secret names.');
export const namesOf = (secrets: readonly { readonly name: string }[]): string[] =>
  secrets.map(({ name }) => name);

export function presentTaskSecrets(all: readonly { readonly name: string }[]): {
  secrets: string[];
  secret_environment?: string[];
} {
  const variables = namesOf(all).flatMap((name) => variableOf(name) ?? []);
  return {
    secrets: namesOf(all).filter((name) => variableOf(name) === null),
    ...(variables.length > 0 && { secret_environment: variables }),
  };
}

/** Returns the secrets sorted by name. Errors name a secret but never include its value. */
export function toSecrets(field: Readonly<Record<string, string>> | undefined): Secret[] {
  const given = Object.entries(field ?? {});
  if (given.length > MAX_SECRETS)
    throw new ApiError('BAD_REQUEST', `"secrets" has ${given.length} secrets: the limit is ${MAX_SECRETS}`);
  const secrets = given.map(([name, text]) => ({ name: checkName(name), value: decode(name, text) }));
  const bytes = secrets.reduce((sum, { value }) => sum + value.length, 0);
  if (bytes > MAX_SECRETS_BYTES) {
    throw new ApiError(
      'TOO_LARGE',
      `the secrets total ${bytes} bytes: the limit is ${MAX_SECRETS_BYTES}; send fewer or smaller secrets`,
    );
  }
  return secrets.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Parses the JSON text of the form field. */
export function parseSecrets(text: string): Secret[] {
  // Invalid JSON is rejected below. The parser's own message would quote part of the secrets.
  const field: unknown = orNull(() => JSON.parse(text.trim()));
  if (isValid(SecretsField, field)) return toSecrets(field);
  throw new ApiError(
    'BAD_REQUEST',
    'the form field "secrets" must be JSON: an object that maps names to base64 strings',
  );
}

function checkName(name: string): string {
  const isName: boolean = isValid(SecretName, name);
  if (isName) return name;
  const shown = JSON.stringify(name.slice(0, 64));
  throw new ApiError('BAD_REQUEST', `${shown} is not a valid secret name: use ${SECRET_NAME_RULE}`);
}

function decode(name: string, text: string): Uint8Array {
  const tooLarge = (): ApiError =>
    new ApiError(
      'TOO_LARGE',
      `the secret ${name} is larger than ${MAX_SECRET_BYTES} bytes; split it into several secrets`,
    );
  // Check the size before decoding. Base64 uses 4 characters for 3 bytes.
  if (text.length > Math.ceil(MAX_SECRET_BYTES / 3) * 4) throw tooLarge();
  const value = Buffer.from(text, 'base64');
  if (value.toString('base64') !== text)
    throw new ApiError('BAD_REQUEST', `the secret ${name} must be in base64, with padding`);
  if (value.length > MAX_SECRET_BYTES) throw tooLarge();
  return Uint8Array.from(value);
}
