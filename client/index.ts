/**
 * A client of the REST API, for browsers and for programs in Node, typed by the OpenAPI document:
 *
 *     const fsched = createFschedClient({ url: 'http://127.0.0.1:8200', token });
 *     const { data, error } = await fsched.POST('/submit', { body: { function_name: 'squares' } });
 *
 * `error` is a refusal, with its `code` (`docs/errors.md`); where no node answers, the call throws what `fetch` throws.
 */
import createClient, { type Client } from 'openapi-fetch';
import type { Paths } from './api.ts';

export type * from './api.ts';
export { arrayResults, waitForArray } from './arrays.ts';

export interface FschedClientOptions {
  /** Of any node, such as http://127.0.0.1:8200; in a browser '' is the node that served the page. */
  readonly url: string;
  /** An API token; who asks on the machine of the node may need none. */
  readonly token?: string | undefined;
  /** For whom it speaks, where the token is of no tenant. */
  readonly tenant?: string | undefined;
  /** In place of the one that is there. */
  readonly fetch?: ((request: Request) => Promise<Response>) | undefined;
}

/** An answer is JSON unless `parseAs` says otherwise. */
export type FschedClient = Client<Paths, 'application/json'>;

export function createFschedClient({ url, token, tenant, fetch }: FschedClientOptions): FschedClient {
  const client = createClient<Paths, 'application/json'>({
    baseUrl: url,
    headers: {
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
      ...(tenant !== undefined && { 'fsched-tenant': tenant }),
    },
    bodySerializer: serialize,
    ...(fetch !== undefined && { fetch }),
  });
  client.use({
    onRequest: ({ schemaPath, request }) => {
      if (schemaPath === '/files' && request.method === 'POST')
        request.headers.set('content-type', 'application/octet-stream');
    },
  });
  return client;
}

/** A file is sent as it is. A body with a file goes as a form, whose fields are text, and every other one as JSON. */
function serialize(body: unknown): string | FormData | Blob {
  if (body instanceof Blob) return body;
  const fields = Object.entries((body ?? {}) as Readonly<Record<string, unknown>>);
  if (!fields.some(([, value]) => value instanceof Blob)) return JSON.stringify(body);
  const form = new FormData();
  for (const [name, value] of fields) {
    if (value instanceof Blob) form.append(name, value);
    else if (value !== undefined)
      form.append(name, typeof value === 'string' ? value : JSON.stringify(value));
  }
  return form;
}
