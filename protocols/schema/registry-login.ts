/** A tenant's credentials for an image registry. */
import Type from 'typebox';
import { moment, type Value } from './fields.ts';
import { RegistryName } from './oci-image.ts';
import { SealedSecrets } from './secret.ts';
import { TenantName } from './tenant.ts';

export const MAX_LOGINS_PER_TENANT = 64;

/** Decrypted credentials, which are never written to the log or to disk. */
export const RegistryCredentials = Type.Object({
  username: Type.String({
    pattern: '^[^:\\u0000-\\u001f\\u007f]{1,255}$',
    description: 'User name at the registry.',
    'x-expected': '1 to 255 characters without ":"',
  }),
  password: Type.String({
    minLength: 1,
    maxLength: 16_384,
    description: 'Password or access token. It is stored encrypted and never returned.',
  }),
});
export type RegistryCredentials = Value<typeof RegistryCredentials>;

const key = { tenant: TenantName, registry: RegistryName };

export const RegistryLogin = Type.Object({
  ...key,
  username: RegistryCredentials.properties.username,
  /** The password. */
  secrets: SealedSecrets,
  /**
   * Changes with every login, so that re-encrypting an old password with a new cluster key cannot overwrite a newer
   * password.
   */
  revision: Type.String({ maxLength: 64 }),
  updatedAtMs: moment(),
});
export type RegistryLogin = Value<typeof RegistryLogin>;
export type LoginKey = Pick<RegistryLogin, 'tenant' | 'registry'>;

export const LOGIN_COMMANDS = [
  Type.Object({ type: Type.Literal('registry-login-put'), login: RegistryLogin }),
  Type.Object({
    type: Type.Literal('registry-login-secrets'),
    ...key,
    secrets: SealedSecrets,
    revision: RegistryLogin.properties.revision,
  }),
  Type.Object({ type: Type.Literal('registry-login-delete'), ...key }),
] as const;
