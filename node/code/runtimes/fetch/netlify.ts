/** Netlify's conventions for handlers. See https://docs.netlify.com/build/functions/api/. */
import { isUtf8 } from 'node:buffer';
import { parseCookie, type SetCookie, stringifySetCookie } from 'cookie';
import { clientAddressIn, type Host, type WebHandler } from './listener.ts';
import { decoded, type Parameters } from './patterns.ts';
import { NULL_BODY_STATUSES, responseOf } from './send-response.ts';

type Handler = (request: Request, context: object) => unknown;
type LambdaHandler = (
  event: object,
  context: object,
  callback: (error: unknown, result?: unknown) => void,
) => unknown;

interface LambdaResult {
  readonly statusCode?: number;
  readonly headers?: object;
  readonly multiValueHeaders?: object;
  readonly body?: string;
  readonly isBase64Encoded?: boolean;
}

const TEXT_TYPE = /^(?:$|text\/|application\/(?:[\w.-]+\+)?(?:json|xml|javascript|x-www-form-urlencoded))/i;

function contextOf(request: Request, parameters: Parameters, host: Host, cookies: string[]): object {
  const { headers } = request;
  const set = (cookie: SetCookie | string, value?: string): void => {
    const { expires, ...fields } =
      typeof cookie === 'string' ? ({ name: cookie, value } as SetCookie) : cookie;
    cookies.push(
      stringifySetCookie({ ...fields, ...(expires !== undefined && { expires: new Date(expires) }) }),
    );
  };
  return {
    env: host.env,
    waitUntil: host.waitUntil,
    params: Object.fromEntries(Object.entries(parameters).map(([name, value]) => [name, decoded(value)])),
    ip: clientAddressIn(headers.get('x-forwarded-for')),
    requestId: headers.get('x-request-id'),
    geo: {},
    log: console.log,
    json: (value: unknown) => Response.json(value),
    get url() {
      return new URL(request.url);
    },
    get site() {
      return { url: new URL(request.url).origin };
    },
    cookies: {
      get: (name: string) => parseCookie(headers.get('cookie') ?? '')[name],
      set,
      delete: (cookie: SetCookie | string) =>
        set({ ...(typeof cookie === 'string' ? { name: cookie } : cookie), value: '', expires: new Date(0) }),
    },
  };
}

/** Calls a handler with Netlify's context, whose cookies join the response. */
export const withContext =
  (handler: Handler, host: Host): WebHandler =>
  async (request, parameters) => {
    const cookies: string[] = [];
    const returned = await handler(request, contextOf(request, parameters, host, cookies));
    const response =
      returned ?? (host.platform === 'netlify' ? new Response(null, { status: 204 }) : returned);
    if (cookies.length === 0) return response;
    const standard = responseOf(response);
    const copy = new Response(standard.body, standard);
    for (const cookie of cookies) copy.headers.append('set-cookie', cookie);
    return copy;
  };

/** Responds at once. The handler's result is lost, as on Netlify. */
export const inBackground =
  (handler: WebHandler, host: Host): WebHandler =>
  async (request, parameters) => {
    const { url, method, headers } = request;
    const copy = new Request(url, { method, headers, body: request.body && (await request.arrayBuffer()) });
    host.waitUntil(Promise.resolve().then(() => handler(copy, parameters)));
    return new Response(null, { status: 202 });
  };

async function eventOf(request: Request): Promise<object> {
  const { href, pathname, search, searchParams: query } = new URL(request.url);
  const body = Buffer.from(await request.arrayBuffer());
  const isText = TEXT_TYPE.test(request.headers.get('content-type') ?? '') && isUtf8(body);
  const lists = Array.from(query.keys(), (name) => [name, query.getAll(name)] as const);
  return {
    rawUrl: href,
    rawQuery: search.slice(1),
    path: pathname,
    httpMethod: request.method,
    headers: Object.fromEntries(request.headers),
    multiValueHeaders: Object.fromEntries(Array.from(request.headers, ([name, value]) => [name, [value]])),
    queryStringParameters: Object.fromEntries(lists.map(([name, values]) => [name, values.join(', ')])),
    multiValueQueryStringParameters: Object.fromEntries(lists),
    body: body.toString(isText ? 'utf8' : 'base64'),
    isBase64Encoded: !isText,
  };
}

/** Calls a function that has Lambda's signature. It has no `clientContext.user`, because nothing signs users in. */
export const fromLambda =
  (handler: LambdaHandler, needsStatus: boolean): WebHandler =>
  async (request) => {
    const event = await eventOf(request);
    const context = { awsRequestId: request.headers.get('x-request-id'), clientContext: {} };
    const result = await new Promise((resolve, reject) => {
      const returned = handler(event, context, (error, value) => (error ? reject(error) : resolve(value)));
      if (handler.length < 3 || returned instanceof Promise) Promise.resolve(returned).then(resolve, reject);
    });
    if (result instanceof Response) return result;
    const {
      statusCode,
      headers = {},
      multiValueHeaders = {},
      body,
      isBase64Encoded,
    }: LambdaResult = Object(result);
    if (statusCode === undefined && needsStatus)
      throw new TypeError('the handler must return an object with a statusCode');
    const fields = Object.entries({ ...headers, ...multiValueHeaders }).flatMap(([name, values]) =>
      [values].flat().map((value): [string, string] => [name, String(value)]),
    );
    const hasBody = body && !NULL_BODY_STATUSES.includes(Number(statusCode));
    const content = hasBody ? Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8') : null;
    const type: [string, string][] = fields.some(([name]) => /^content-type$/i.test(name))
      ? []
      : [['content-type', 'text/plain; charset=utf-8']];
    return new Response(content, { status: statusCode ?? 200, headers: [...fields, ...type] });
  };
