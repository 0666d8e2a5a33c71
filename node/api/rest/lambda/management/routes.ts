/** Lambda's management API on the REST listener. Any node verifies the signature, and the master answers. */

import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_TENANT } from '../../../../base/lib/tenant-shares.ts';
import { noMaster, unwrap } from '../../../../calls/http/errors.ts';
import { isRead } from '../../../../calls/http/http-headers.ts';
import { tenantAccessOf } from '../../../../calls/http/tenancy.ts';
import { callerName, trustOf } from '../../routes/caller.ts';
import type { App, RouteContext } from '../../routes/context.ts';
import { ALIAS_OPERATIONS } from './aliases.ts';
import { EVENT_CONFIG_OPERATIONS } from './event-configs.ts';
import { FUNCTION_OPERATIONS } from './functions.ts';
import { MAPPING_OPERATIONS } from './mappings.ts';
import { type Call, malformed, type Operation, queryWith } from './operation.ts';
import { PERMISSION_OPERATIONS } from './permissions.ts';
import {
  bodyLimitOf,
  MAX_CODE_REQUEST_BYTES,
  MAX_JSON_BYTES,
  type ParsedBody,
  parseBody,
} from './request-body.ts';
import { SETTING_OPERATIONS } from './settings.ts';
import { URL_OPERATIONS } from './urls.ts';

export const OPERATIONS = [
  ...FUNCTION_OPERATIONS,
  ...SETTING_OPERATIONS,
  ...ALIAS_OPERATIONS,
  ...URL_OPERATIONS,
  ...PERMISSION_OPERATIONS,
  ...MAPPING_OPERATIONS,
  ...EVENT_CONFIG_OPERATIONS,
];

/** @param app a Fastify scope whose content type parsers do not read the body */
export function managementRoutes(app: App, context: RouteContext): void {
  for (const operation of OPERATIONS) {
    const { method, url, status = 200, query = [] } = operation;
    const signedBody = bodyLimitOf(operation.takesCode ? MAX_CODE_REQUEST_BYTES : MAX_JSON_BYTES);
    app.route({
      method,
      url,
      config: {
        // Authentication has consumed the body, so these routes forward requests to the master themselves.
        local: true,
        scope: 'operate',
        isTenantScoped: true,
        signedBody,
        ...(method !== 'GET' && { subject: (request: FastifyRequest) => subjectOf(operation, request) }),
      },
      schema: {
        hide: true,
        querystring: queryWith(...query, ...(url.includes(':name') ? ['Qualifier'] : [])),
      },
      // Forward in `preValidation`, because it runs before the audit hook, which only the master can run.
      preValidation: async (request, reply) => {
        const bytes = await context.bodies.read(reply, request.principal, signedBody);
        if (await isAnsweredElsewhere(context, reply, bytes)) return reply;
        request.body = await parseBody(bytes, request.principal?.tenant ?? NO_TENANT);
      },
      handler: async (request, reply) => {
        const { master, stateStore } = context;
        const before = stateStore.versions().tasks;
        const response = unwrap(
          await master.runAndPropagate(
            async ({ lambda }) =>
              succeed(await operation.run({ service: lambda, ...callOf(context, request) })),
            () => stateStore.versions().tasks !== before,
          ),
        );
        if (response === undefined) return reply.code(204).send();
        // Forbid caching, because responses contain the values of environment variables.
        reply.header('cache-control', 'no-store');
        return reply.code(status).type('application/json').send(JSON.stringify(response));
      },
    });
  }
}

/** Forwards the request unless this node is the master. Returns true if the master's response was relayed. */
async function isAnsweredElsewhere(
  context: RouteContext,
  reply: FastifyReply,
  body: Buffer,
): Promise<boolean> {
  const { master, nextMaster, forwarder, senderOf } = context;
  const { request } = reply;
  const isMaster = (await nextMaster.known(reply)).kind === 'self';
  // Confirm the leadership first. A deposed master would respond from stale state, which could make even a refusal or
  // a no-op change wrong.
  if (isMaster && (await master.leads())) return false;
  if (senderOf(request) !== null || (isMaster && !isRead(request.method)))
    throw noMaster('this node is no longer the master; try again');
  return (await forwarder.forward(request, reply, Readable.from([body]))) === undefined;
}

function callOf({ functionUrlOf }: RouteContext, request: FastifyRequest): Omit<Call, 'service'> {
  const tenant = tenantAccessOf(request).own;
  const query = queryOf(request);
  // With an unset variable as its qualifier, the deletion of one version would delete the whole function.
  if (query.get('Qualifier') === '' && !isRead(request.method))
    throw malformed('Qualifier is empty; give a version or an alias, or leave it out');
  const [, region = 'us-east-1'] = /\/\d{8}\/([\w-]{1,64})\//.exec(request.headers.authorization ?? '') ?? [];
  return {
    ...(request.body as ParsedBody),
    tenant,
    region,
    by: callerName(request),
    trust: trustOf(request),
    params: request.params as Call['params'],
    query,
    urlAt: (label) => functionUrlOf({ name: label, tenant }),
  };
}

const queryOf = ({ url }: FastifyRequest): URLSearchParams => new URLSearchParams(/\?.*/s.exec(url)?.[0]);

/** Names the operation, its target and the fields that it sets, but none of their values. */
function subjectOf({ name: operation }: Operation, request: FastifyRequest): string {
  const { body } = request.body as ParsedBody;
  const { name = body.FunctionName, item = body.Name ?? body.StatementId } = request.params as Call['params'];
  const target = [name, queryOf(request).get('Qualifier'), item].filter((part) => typeof part === 'string');
  const fields = Object.keys(body).join(', ');
  return `${operation} in ${tenantAccessOf(request).own}: ${target.join(' ')}${fields && ` (${fields})`}`;
}
