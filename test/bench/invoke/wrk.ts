/** Generates HTTP load with wrk, which shares the CPUs with the servers under test but uses little CPU time. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Signer, signedHeaders } from '../../support/lambda/sign.ts';

export const EVENT = '{"n":21}';

export interface Endpoint {
  readonly url: string;
  /** Sends GET requests in place of events. */
  readonly isGet?: boolean;
  /** The bearer token. */
  readonly token?: string;
  /** The Host header, if it differs from the host in `url`. */
  readonly host?: string;
  /** Spreads the calls of `wrk` at random over these Host headers. Their shares add up to 1. */
  readonly hosts?: readonly (readonly [host: string, share: number])[];
  /** The certificate authority of an HTTPS endpoint. */
  readonly ca?: string;
  /** Makes the calls those of an AWS SDK: they are signed, and each has its own invocation id. */
  readonly signer?: Signer;
}

/** A signature is valid for five minutes, and can be sent any number of times. */
export function headersOf({
  url,
  token,
  host = new URL(url).host,
  signer,
}: Endpoint): Record<string, string> {
  const headers = {
    host,
    'content-type': 'application/json',
    ...(token && { authorization: `Bearer ${token}` }),
  };
  return signer
    ? signedHeaders(signer, { method: 'POST', url: new URL(url).pathname, headers, body: EVENT })
    : headers;
}

export async function wrk(endpoint: Endpoint, connections: number, seconds: number) {
  const load = ['-t1', `-c${connections}`, `-d${seconds}s`, '--timeout', '60s'];
  // wrk adds a second Host header unless the name has this spelling.
  const headers = Object.entries(headersOf(endpoint)).flatMap(([name, value]) => [
    '-H',
    `${name.replace(/^host$/, 'Host')}: ${value}`,
  ]);
  const script = [
    '-s',
    join(import.meta.dirname, 'post.lua'),
    endpoint.url,
    '--',
    ...(endpoint.isGet ? [] : [EVENT]),
  ];
  const idPrefix = endpoint.signer ? [randomUUID()] : [];
  const env = { ...process.env, HOSTS: endpoint.hosts?.flat().join(' ') };
  const { stdout } = await promisify(execFile)('wrk', [...load, ...headers, ...script, ...idPrefix], { env });
  return JSON.parse(stdout.slice(stdout.lastIndexOf('{'))) as Record<
    'calls' | 'perSecond' | 'failed' | 'p50Ms' | 'p99Ms' | 'maxMs',
    number
  >;
}
