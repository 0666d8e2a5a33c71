/** A REST server on a stub node, and a client that signs its requests. */

import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPrincipal } from '../../../../support/builders/calls.ts';
import { signedHeaders } from '../../../../support/lambda/sign.ts';
import type { GatewayChanges } from './fake-gateways.ts';
import { type Reply, startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

export const SIGNER = aPrincipal({ scope: 'operate', tokenId: '0123456789abcdef', who: 'ci' });

const NOW_MS = Date.parse('2025-01-31T12:00:00Z');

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
  const signer = { id: 'KEY', secret: 'secret', atMs: NOW_MS, service };
  const headers = signedHeaders(signer, { method, url, body, headers: { host: 'localhost', ...more } });
  return { ...headers, 'content-length': String(Buffer.byteLength(body)) };
}

export async function startLambda(stub = new StubNode(), servesUrls = false, gateways: GatewayChanges = {}) {
  stub.accessKey = async () => succeed({ principal: SIGNER, secret: 'secret' });
  const clock = { ...systemClock, nowMs: () => NOW_MS };
  const options = servesUrls ? { functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } } : {};
  const rest = await startRest(options, stub, { clock, gateways });
  const send = (method: string, url: string, body: object | string = '', headers: Headers = {}) => {
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    return rest.call(method, url, text, sign(method, url, text, headers));
  };
  return { ...rest, send };
}

/** The status, followed by the name of the exception if there is one. */
export const outcomeOf = ({ status, headers }: Reply): string =>
  `${status} ${headers['x-amzn-errortype'] ?? ''}`.replace('Exception', '').trim();
