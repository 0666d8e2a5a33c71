/** A REST server with a fake backend, and a client that signs its requests as the AWS documentation describes. */
import { createHmac, hash } from 'node:crypto';
import { systemClock } from '../../../node/os/adapters.ts';
import type { Principal } from '../../../node/rest/principal.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { FakeBackend } from './fake-backend.ts';
import { type Reply, startRest } from './harness.ts';

export const SIGNER: Principal = {
  scope: 'operate',
  tokenId: '0123456789abcdef',
  who: 'ci',
  trusted: false,
  tenant: null,
};

type Headers = Record<string, string>;

/**
 * Returns the signed headers for a request. The query of `url` must be encoded, and each parameter must have a value.
 */
export function sign(
  method: string,
  url: string,
  body: string,
  more: Headers = {},
  service = 'lambda',
): Headers {
  const [time, scope] = ['20250131T120000Z', `20250131/eu-west-1/${service}/aws4_request`];
  const headers: Headers = { host: 'localhost', 'x-amz-date': time, ...more };
  const names = Object.keys(headers).sort();
  const [path = '', query = ''] = url.split('?');
  const canonical = [
    ...[method, path.split('/').map(encodeURIComponent).join('/'), query.split('&').sort().join('&')],
    ...names.map((name) => `${name}:${headers[name]}`),
    ...['', names.join(';'), hash('sha256', body)],
  ].join('\n');
  let key = Buffer.from('AWS4secret');
  for (const part of [
    ...scope.split('/'),
    `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hash('sha256', canonical)}`,
  ])
    key = createHmac('sha256', key).update(part).digest();
  const authorization = `AWS4-HMAC-SHA256 Credential=KEY/${scope}, SignedHeaders=${names.join(';')}, Signature=${key.toString('hex')}`;
  return { ...headers, authorization, 'content-length': String(Buffer.byteLength(body)) };
}

export async function startLambda(backend = new FakeBackend(), servesUrls = false) {
  backend.accessKey = async () => succeed({ principal: SIGNER, secret: 'secret' });
  const clock = { ...systemClock, nowMs: () => Date.parse('2025-01-31T12:00:00Z') };
  const options = servesUrls ? { functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } } : {};
  const rest = await startRest(options, backend, { clock });
  const send = (method: string, url: string, body: object | string = '', headers: Headers = {}) => {
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    return rest.call(method, url, text, sign(method, url, text, headers));
  };
  return { ...rest, send };
}

/** The status, followed by the name of the exception if there is one. */
export const outcomeOf = ({ status, headers }: Reply): string =>
  `${status} ${headers['x-amzn-errortype'] ?? ''}`.replace('Exception', '').trim();
