/** Credentials for image registries. */
import Type, { type Static } from 'typebox';
import { RegistryName } from '../../../../protocols/schema/oci-image.ts';
import { RegistryCredentials, type RegistryLogin } from '../../../../protocols/schema/registry-login.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import { toJson } from '../json.ts';
import { documented } from './fields.ts';

export const RegistryParams = Type.Object({ registry: RegistryName });

export const LoginBody = documented('RegistryCredentials', {
  properties: RegistryCredentials.properties,
  examples: [{ username: 'deploy', password: 'an access token' }],
});

const example = {
  registry: 'registry.example.org',
  tenant: 'default',
  username: 'deploy',
  updated_at: '2026-01-01T00:00:00.000Z',
};

export const LoginAnswer = documented('RegistryLogin', {
  description: 'Stored credentials, without the password.',
  properties: {
    registry: RegistryName,
    tenant: TenantName,
    username: RegistryCredentials.properties.username,
    updated_at: Type.String({ format: 'date-time', description: 'When the credentials were stored.' }),
  },
  examples: [example],
});

export const LoginList = documented('RegistryLoginList', {
  description: 'The registries with credentials.',
  properties: { registries: Type.Array(LoginAnswer) },
  examples: [{ registries: [example] }],
});

export function presentLogin(login: RegistryLogin): Static<typeof LoginAnswer> {
  const { registry, tenant, username, updatedAtMs } = login;
  return toJson({ registry, tenant, username, updatedAtMs });
}
