/** Tries a web server with one HTTP request. A browser cannot reach its URL from the dashboard, and it may have none. */

import Type from 'typebox';
import { isServer, lacksWebProcess } from '../../../../protocols/schema/function.ts';
import { InvokeParams } from '../../../calls/entries/invoke/schema.ts';
import { BODY_LIMIT_MS, HEAD_LIMIT_MS, request as send } from '../../../calls/entries/urls/probe.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { clientSignal } from '../request-state.ts';
import { documented, flag, integer, masterErrors, text } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const DEFAULTS = { method: 'GET', path: '/', content_type: 'application/json' } as const;

const ServerRequest = documented('ServerRequest', {
  properties: {
    method: Type.Optional(
      Type.Enum(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'], { default: DEFAULTS.method }),
    ),
    path: Type.Optional(
      Type.String({
        pattern: '^/',
        maxLength: 1024,
        default: DEFAULTS.path,
        description: 'The path and query.',
        'x-expected': 'a path that starts with "/", of at most 1024 characters',
      }),
    ),
    body: Type.Optional(Type.String({ maxLength: 65_536 })),
    content_type: Type.Optional(
      Type.String({
        pattern: '^[ -~]{1,255}$',
        default: DEFAULTS.content_type,
        description: 'The media type of the body.',
        'x-expected': 'a media type such as text/plain',
      }),
    ),
  },
  examples: [{ method: 'GET', path: '/items?page=2' }],
});

const ServerResponse = documented('ServerResponse', {
  description: "The server's response, whatever its status. Redirects are not followed.",
  properties: {
    status: integer('The HTTP status.'),
    headers: Type.Array(Type.Object({ name: Type.String(), value: Type.String() })),
    body: text('The start of the body, decoded as UTF-8.'),
    truncated: flag(`Whether the body was long, broke off, or did not end within ${BODY_LIMIT_MS / 1000} s.`),
  },
  examples: [
    { status: 200, headers: [{ name: 'content-type', value: 'text/plain' }], body: 'ok', truncated: false },
  ],
});

export function serverRequestRoutes(app: App, { invoker, clock, newKey, functionUrlOf }: RouteContext): void {
  const route = routeGroup(app, 'execution');
  const dependencies = { invocations: invoker, clock, random: { id: newKey } };

  route('POST', '/functions/:name/request', {
    operationId: 'requestServer',
    summary: 'Send a test request to a web server',
    description:
      "For servers, static sites and Fetch handlers, with or without a URL. The request counts neither in the function's call statistics nor for its health.",
    config: { local: true, scope: 'submit', waitsFor: () => 'test request' },
    params: InvokeParams,
    body: ServerRequest,
    response: { 200: ServerResponse, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const { name } = request.params;
      const task = unwrap(await invoker.resolve(name, tenantAccessOf(request).own));
      if (!isServer(task) || lacksWebProcess(task))
        throw new ApiError('CONFLICT', `${name} has no web server, so it takes no HTTP requests`);
      const { method, path, body, content_type: type } = { ...DEFAULTS, ...request.body };
      // Appending keeps the host of a path that starts with two slashes. Parsing escapes spaces and line breaks.
      const url = new URL(new URL(functionUrlOf(task) ?? 'http://localhost').origin + path);
      const content = body ? { type, bytes: Buffer.from(body) } : undefined;
      const visit = { url, cookie: '', isAsset: true, method, content };
      const sent = await send(task, visit, HEAD_LIMIT_MS, clientSignal(reply), dependencies);
      if (sent.status === null)
        throw new ApiError(sent.wasSent ? 'UNPROCESSABLE' : 'UNAVAILABLE', `the request ${sent.failure}`);
      return {
        status: sent.status,
        headers: sent.headers.map(([name, value]) => ({ name, value })),
        body: sent.body,
        truncated: !sent.isWhole,
      };
    },
  });
}
