/** Routes for webhooks, which are notified of finished runs or of problems. */
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { WebhookRequest } from '../../../master/requests.ts';
import { viewWebhooks } from '../../../master/triggers/webhook-service.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  presentWebhook,
  toWebhookRequest,
  WebhookAnswer,
  WebhookBody,
  WebhookList,
  WebhookParams,
} from '../schemas/webhooks.ts';
import { auditSubject, callerName, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

/**
 * These routes need the `operate` scope, because webhooks send run data out of the cluster and their URLs may be
 * secret.
 */
const scope = 'operate';

export function webhookRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'webhooks');

  route('GET', '/webhooks', {
    operationId: 'listWebhooks',
    summary: 'List the webhooks',
    config: { scope },
    response: { 200: WebhookList, ...masterErrors() },
    handler: async (request) => {
      const all = viewWebhooks(stateStore, master.current?.webhookSender ?? null);
      return { webhooks: visibleTo(request, all, ({ webhook }) => webhook).map(presentWebhook) };
    },
  });

  route('POST', '/webhooks', {
    operationId: 'createWebhook',
    summary: 'Create a webhook',
    description:
      'By default, each finished run is posted as JSON at least once: {"type": "run.succeeded", "timestamp", "data"}, where data is the run as GET /runs lists it. Requests carry a Standard Webhooks signature, and are retried for 24 hours until the response is 2xx. With the Fsched-Tenant header the webhook receives the runs of that tenant and its sub-tenants; without it, those of all tenants. `function_name` selects one function of that tenant, or of `default` without the header.',
    config: { scope, subject: (request) => auditSubject(request, request.body) },
    body: WebhookBody,
    response: { 201: WebhookAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      checkUrl(request.body.url);
      const wanted = toWebhookRequest(request.body, tenantAccessOf(request).within);
      checkEvents(wanted);
      const made = await master.run(({ webhooks }) => webhooks.create(wanted, callerName(request)));
      return reply.code(201).send(presentWebhook(unwrap(made)));
    },
  });

  route('DELETE', '/webhooks/:name', {
    operationId: 'deleteWebhook',
    summary: 'Delete a webhook',
    description: 'Pending deliveries are discarded.',
    config: { scope, subject: (request) => auditSubject(request, request.params) },
    params: WebhookParams,
    response: { 200: WebhookAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentWebhook(unwrap(await master.run(({ webhooks }) => webhooks.delete(name))));
    },
  });
}

function checkEvents({ events, format, functionName, secret }: WebhookRequest): void {
  const invalid = (why: string): ApiError => new ApiError('BAD_REQUEST', why);
  if (events === undefined && secret === null)
    throw invalid('a webhook for finished runs needs a "secret": create one with "openssl rand -base64 32"');
  if (events !== 'problems' && format !== undefined)
    throw invalid('only a webhook for problems has a format');
  if (events === 'heartbeat' && functionName !== null)
    throw invalid('a heartbeat is for the whole cluster: omit the function');
}

/** Requires an HTTP(S) URL without credentials, which would be visible to anyone who can list webhooks. */
function checkUrl(text: string): void {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url !== null && /^https?:$/.test(url.protocol) && url.username === '' && url.password === '') return;
  throw new ApiError(
    'BAD_REQUEST',
    '"url" must be an HTTP or HTTPS URL without credentials, such as https://example.com/path',
  );
}
