/** The build program's side of the proxy: it starts the relay, and reports what the build could not reach. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import { Worker } from 'node:worker_threads';
import { orNull } from '../../../base/lib/or-null.ts';
import { warn } from '../workspace.ts';
import { PROBLEMS_PATH, SOCKET_PATH } from './relay-address.ts';

const BYPASS_ADVICE =
  "a program tried to connect without the build's proxy (HTTPS_PROXY), which is its only network: use HTTPS URLs instead of SSH, vendor the package, or start the nodes with --build-network host";

/**
 * Returns the failure counters of this network namespace as a string. The string changes when a packet has no route,
 * or when a DNS query finds no resolver on loopback.
 */
function failedSends(): string {
  const rows = (orNull(() => readFileSync('/proc/net/snmp', 'latin1')) ?? '')
    .split('\n')
    .map((line) => line.split(' '));
  const counter = (name: string): string | undefined => {
    const index = rows.findIndex((row) => row.includes(name));
    return rows[index + 1]?.[rows[index]?.indexOf(name) ?? -1];
  };
  return `${counter('OutNoRoutes')} ${counter('NoPorts')}`;
}

async function fetchProblems(): Promise<string[]> {
  const [response] = await once(
    get({ socketPath: SOCKET_PATH, path: PROBLEMS_PATH, agent: false }),
    'response',
  );
  return (await json(response)) as string[];
}

/**
 * Runs `build` while the relay is running, and warns about refused connections. The warnings are printed even if the
 * build succeeds, because an optional package may be missing.
 */
export async function withRelay(program: string, build: () => Promise<void>): Promise<void> {
  const relay = new Worker(program);
  await once(relay, 'message');
  const before = failedSends();
  try {
    await build();
  } catch (error) {
    if (failedSends() !== before) warn(BYPASS_ADVICE);
    throw error;
  } finally {
    await relay.terminate();
    // Ignore a failure to fetch the problems, because an install script may have removed the proxy's socket.
    for (const problem of await fetchProblems().catch(() => [])) warn(problem);
  }
}
