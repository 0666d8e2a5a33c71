/** Credentials for image registries. */
import Type, { type Static } from 'typebox';
import { RegistryName } from '../../../../protocols/schema/oci-image.ts';
import { RegistryCredentials, type RegistryLogin } from '../../../../protocols/schema/registry-login.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';

export const RegistryParams = Type.Object({ registry: RegistryName });

export const LoginBody = Type.Object(RegistryCredentials.properties, {
  title: 'RegistryCredentials',
  examples: [{ username: 'deploy', password: 'an access token' }],
});

const example = {
  registry: 'registry.example.org',
  tenant: 'default',
  username: 'deploy',
  updated_at: '2026-01-01T00:00:00.000Z',
};

export const LoginAnswer = Type.Object(
  {
    registry: RegistryName,
    tenant: TenantName,
    username: RegistryCredentials.properties.username,
    updated_at: Type.String({ format: 'date-time', description: 'When the credentials were stored.' }),
  },
  { title: 'RegistryLogin', description: 'Stored credentials, without the password.', examples: [example] },
);

export const LoginList = Type.Object(
  { registries: Type.Array(LoginAnswer) },
  {
    title: 'RegistryLoginList',
    description: 'The registries with credentials.',
    examples: [{ registries: [example] }],
  },
);

export const presentLogin = ({
  registry,
  tenant,
  username,
  updatedAtMs,
}: RegistryLogin): Static<typeof LoginAnswer> => ({
  registry,
  tenant,
  username,
  updated_at: new Date(updatedAtMs).toISOString(),
});
