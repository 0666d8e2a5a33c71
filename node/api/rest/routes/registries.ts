/**
 * Routes for image registry credentials. Changing credentials needs the `operate` scope, because all of the tenant's
 * deployments use them.
 */

import type { FastifyContextConfig, FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { canonicalRegistry } from '../../../../protocols/schema/oci-image.ts';
import type { LoginKey } from '../../../../protocols/schema/registry-login.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { masterErrors } from '../schemas/fields.ts';
import { LoginAnswer, LoginBody, LoginList, presentLogin, RegistryParams } from '../schemas/registries.ts';
import { OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const keyOf = (request: FastifyRequest): LoginKey => ({
  tenant: tenantAccessOf(request).own,
  registry: canonicalRegistry((request.params as Static<typeof RegistryParams>).registry),
});

export function registryRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'registries');
  const config = {
    ...OPERATES_TENANT,
    subject: (request: FastifyRequest) => `${keyOf(request).registry} of tenant ${keyOf(request).tenant}`,
  } as const satisfies FastifyContextConfig;

  route('GET', '/registries', {
    operationId: 'listRegistryLogins',
    summary: 'List the image registries with stored credentials',
    config: { scope: 'read' },
    response: { 200: LoginList, ...masterErrors() },
    handler: async (request) => ({
      registries: visibleTo(request, stateStore.registryLogins.all(), (login) => login).map(presentLogin),
    }),
  });

  route('PUT', '/registries/:registry', {
    operationId: 'putRegistryLogin',
    summary: 'Store credentials for an image registry',
    description:
      "They are sealed like secrets, and used for the tenant's deploys and pulls from that registry.",
    config,
    params: RegistryParams,
    body: LoginBody,
    response: { 200: LoginAnswer, ...masterErrors(404, 409) },
    handler: async (request) =>
      presentLogin(unwrap(await master.run(({ logins }) => logins.put(keyOf(request), request.body)))),
  });

  route('DELETE', '/registries/:registry', {
    operationId: 'deleteRegistryLogin',
    summary: 'Delete the credentials for an image registry',
    description: 'Nodes keep starting the images that they have.',
    config,
    params: RegistryParams,
    response: { 200: LoginAnswer, ...masterErrors(404) },
    handler: async (request) =>
      presentLogin(unwrap(await master.run(({ logins }) => logins.delete(keyOf(request))))),
  });
}
