/** Generates the OpenAPI document from the validation schemas, so that the two cannot diverge. */
import { fastifySwagger } from '@fastify/swagger';
import Type from 'typebox';
import type { RouteScope } from '../../calls/http/principal.ts';
import { withComponents } from './components.ts';
import type { App } from './routes/context.ts';

/** This schema only documents the header. `idempotencyKey` validates it, with a clearer error message. */
const KeyHeader = Type.Object({
  'Idempotency-Key': Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 255,
      pattern: '^[ -~]*$',
      description:
        'A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again.',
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
    transformObject: (document) =>
      'openapiObject' in document ? withComponents(document.openapiObject) : document.swaggerObject,
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'fsched',
        version,
        description:
          'Decentralised Function-as-a-Service scheduler. Every node serves this API and forwards requests to the master where needed. With "Cache-Control: max-stale", a GET is served from the node\'s local state, and the Age header gives its maximum age. The Fsched-Tenant header selects a tenant that the token can access. Errors have the form {"message", "code"}, including the 400, 408, 431 and 503 responses that a node can send before it reads a request.',
        license: { name: 'GPL-3.0-only', identifier: 'GPL-3.0-only' },
      },
      servers: [{ url: '/', description: 'The node that served this document.' }],
      tags: [
        { name: 'tasks', description: 'Uploaded programs and their profiles.' },
        { name: 'execution', description: 'Run, benchmark and submit.' },
        { name: 'runs', description: 'Executions and their output.' },
        { name: 'arrays', description: 'Many runs of one function, managed together.' },
        { name: 'files', description: 'Input and output files of runs.' },
        { name: 'projects', description: 'Functions, routes and schedules that are deployed together.' },
        { name: 'secrets', description: 'Secrets that are stored once, for the functions that name them.' },
        { name: 'stages', description: 'Stages and previews, which are sub-tenants.' },
        { name: 'registries', description: 'Credentials for image registries.' },
        { name: 'routes', description: 'HTTP methods and paths that lead to functions.' },
        { name: 'backups', description: 'Scheduled backups of the cluster and its volumes.' },
        { name: 'volumes', description: 'Directories that outlive instances and deploys.' },
        { name: 'domains', description: 'Custom host names, and the names that tenants may use.' },
        { name: 'schedules', description: 'Cron schedules.' },
        { name: 'triggers', description: 'Functions that consume SQS, Kafka and RabbitMQ.' },
        { name: 'webhooks', description: 'Notifications of finished runs.' },
        { name: 'cluster', description: 'Members, capacity and health.' },
        { name: 'predictor', description: 'Prediction of cache needs.' },
        { name: 'tenants', description: 'Tenants, quotas and usage.' },
        { name: 'access', description: 'Tokens and the audit log.' },
        { name: 'node', description: 'Endpoints that each node serves locally.' },
      ],
      components: {
        securitySchemes: {
          token: {
            type: 'http',
            scheme: 'bearer',
            description:
              "API token. Not required for loopback requests from root, or from the node's user if runs are isolated from it.",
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
