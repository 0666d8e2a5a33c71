/** Generates HTTP load with wrk, which shares the CPUs with the servers under test but uses little CPU time. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

export interface Endpoint {
  readonly url: string;
  readonly token?: string;
  /** The Host header, if it differs from the host in `url`. */
  readonly host?: string;
}

export async function wrk({ url, host, token = 'none' }: Endpoint, connections: number, seconds: number) {
  const load = ['-t1', `-c${connections}`, `-d${seconds}s`, '--timeout', '60s'];
  const request = ['-s', join(import.meta.dirname, 'post.lua'), '-H', `Authorization: Bearer ${token}`, url];
  const hostHeader = host === undefined ? [] : ['-H', `Host: ${host}`];
  const { stdout } = await promisify(execFile)('wrk', [...load, ...hostHeader, ...request]);
  return JSON.parse(stdout.slice(stdout.lastIndexOf('{'))) as Record<
    'calls' | 'perSecond' | 'failed' | 'p50Ms' | 'p99Ms' | 'maxMs',
    number
  >;
}
