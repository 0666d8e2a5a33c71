/** Load from wrk, which costs little of the CPUs that it shares with the servers. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

export interface Endpoint {
  readonly url: string;
  readonly token?: string;
}

export async function wrk({ url, token = 'none' }: Endpoint, connections: number, seconds: number) {
  const load = ['-t1', `-c${connections}`, `-d${seconds}s`, '--timeout', '60s'];
  const request = ['-s', join(import.meta.dirname, 'post.lua'), '-H', `Authorization: Bearer ${token}`, url];
  const { stdout } = await promisify(execFile)('wrk', [...load, ...request]);
  return JSON.parse(stdout.slice(stdout.lastIndexOf('{'))) as Record<
    'calls' | 'perSecond' | 'failed' | 'p50Ms' | 'p99Ms' | 'maxMs',
    number
  >;
}
