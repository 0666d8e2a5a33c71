/** The OpenAPI document: generated from the schemas that validate, so that the two can't drift apart. */
import { fastifySwagger } from '@fastify/swagger';
import Type from 'typebox';
import { withComponents } from './components.ts';
import type { RouteScope } from './principal.ts';
import type { App } from './routes/context.ts';

/** `idempotencyKey` reads it; it is described here, because fastify would have it in the schema's own words. */
const KeyHeader = Type.Object({
  'Idempotency-Key': Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 255,
      pattern: '^[ -~]*$',
      description:
        'Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time.',
    }),
  ),
});

export function registerOpenApi(app: App, version: string): void {
  app.register(fastifySwagger, {
    transform: ({ schema, url, route }) => ({
      url,
      schema: {
        ...schema,
        ...(route.config?.repeatable && { headers: KeyHeader }),
        ...describeScope(route.config?.scope),
      },
    }),
    transformObject: (told) =>
      'openapiObject' in told ? withComponents(told.openapiObject) : told.swaggerObject,
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'fsched',
        version,
        description:
          'Decentralised Function-as-a-Service scheduler. Every node serves this API; one that is not master forwards to the master. With "Cache-Control: max-stale" a GET is answered by what the asked node knows, and the header Age says how old that may be. The header Fsched-Tenant speaks for one tenant, where the token is of none. Errors are {"message", "code"}; before it has read a request, a node may answer 400, 408, 431 or 503 in this form, too.',
        license: { name: 'GPL-3.0-only', identifier: 'GPL-3.0-only' },
      },
      servers: [{ url: '/', description: 'The node that served this document.' }],
      tags: [
        { name: 'tasks', description: 'Uploaded programs and their profiles.' },
        { name: 'execution', description: 'Run, benchmark and submit.' },
        { name: 'runs', description: 'Executions and their output.' },
        { name: 'arrays', description: 'Many runs of one function, managed together.' },
        { name: 'files', description: 'Input and output files of runs.' },
        { name: 'schedules', description: 'Functions that are run by the clock.' },
        { name: 'triggers', description: 'Functions that consume RabbitMQ queues.' },
        { name: 'webhooks', description: 'Who is told when runs are over.' },
        { name: 'cluster', description: 'Members, capacity and health.' },
        { name: 'predictor', description: 'How much cache a run is granted.' },
        { name: 'tenants', description: 'Who shares the cluster.' },
        { name: 'access', description: 'Tokens, and who did what.' },
        { name: 'node', description: 'What any node answers by itself.' },
      ],
      components: {
        securitySchemes: {
          token: {
            type: 'http',
            scheme: 'bearer',
            description:
              'Not asked for on loopback of root, or of the user of the node where programs run as others.',
          },
        },
      },
      security: [{ token: [] }],
    },
  });
}

function describeScope(scope: RouteScope = 'read') {
  return scope === 'anyone' || scope === 'probe' ? { security: [] } : { 'x-scope': scope };
}
