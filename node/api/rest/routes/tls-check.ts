/** The route that a proxy, such as Caddy with on-demand TLS, asks before it obtains a certificate for a name. */
import Type from 'typebox';
import { hostNameOf } from '../../../../protocols/schema/function-url.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { describeHost } from '../control/hosts.ts';
import { HostName } from '../schemas/domains.ts';
import { localErrors } from '../schemas/fields.ts';
import { ProbeAnswer } from '../schemas/service.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function tlsCheckRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'domains');

  route('GET', '/tls-check', {
    operationId: 'checkHostName',
    summary: 'Check whether a host name is served',
    description:
      "Succeeds for an active custom domain, and for this node's function URLs and route sets. Use it as the `ask` endpoint of Caddy's on-demand TLS.",
    // All checks come from the proxy's address. With a rate limit, connections to unknown names would use it up.
    config: { local: true, scope: 'probe' },
    querystring: Type.Object({ domain: { ...HostName, description: 'Host name, in ASCII.' } }),
    response: { 200: ProbeAnswer, ...localErrors(404, 503) },
    handler: async ({ query }) => {
      const host = unwrap(await describeHost(context, context.options, hostNameOf(query.domain)));
      if (host.type === 'refused' && host.failure.code === 'NOT_FOUND')
        throw new ApiError('NOT_FOUND', 'nothing is served at this host name');
      return { status: 'ok' } as const;
    },
  });
}
