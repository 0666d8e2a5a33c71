/** Starts real daemons with default settings, and deploys the handlers of `handlers/` to them. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readAllowedCpus } from '../../../node/llc/cpu-list.ts';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import type { Settings } from './scenario.ts';

export type HandlerFile =
  'work.py' | 'work.mjs' | 'relay.py' | 'scan.py' | 'sdk.py' | 'print.py' | 'print.mjs';

export async function firstCpus(count: number): Promise<readonly number[]> {
  const allowed = (await readAllowedCpus()) ?? [];
  assert.ok(allowed.length >= count, `this scenario needs ${count} CPUs`);
  return allowed.slice(0, count);
}

interface Launch {
  /** The parent of the data directory. */
  readonly root?: string;
  /** A prefix that execs the daemon. */
  readonly command?: readonly string[];
}

/** Starts one node that is confined to `cpus` CPUs, so that a scenario behaves the same on a larger machine. */
export async function startNode(
  { bundle }: Pick<Settings, 'bundle'>,
  cpus: number,
  flags: readonly string[] = [],
  { root, command = [] }: Launch = {},
): Promise<DaemonProcess & AsyncDisposable> {
  const taskset = ['taskset', '--cpu-list', (await firstCpus(cpus)).join()];
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await TestCluster.create([...AS_SHIPPED, ...flags], bundle));
  const node = await cluster.add([], root, [...command, ...taskset]);
  await cluster.untilVoters(1);
  const owned = stack.move();
  return Object.assign(node, { [Symbol.asyncDispose]: () => owned.disposeAsync() });
}

/**
 * Deploys a handler. Verification is skipped, because it would leave a loaded process for the first call.
 * @param config fields of `fsched.json`
 * @returns the task's id
 */
export async function deploy(
  node: DaemonProcess,
  name: string,
  file: HandlerFile,
  config: object = {},
): Promise<string> {
  const body = await readFile(join(import.meta.dirname, 'handlers', file));
  return deploySource(node, body, { file_name: file, name, ...config });
}

/** Like `deploy`, for any source text and tenant. */
export async function deploySource(
  node: DaemonProcess,
  body: NonNullable<RequestInit['body']>,
  config: {
    readonly name: string;
    readonly file_name: string;
    readonly url?: string;
    readonly serve?: string;
  },
  tenant?: string,
): Promise<string> {
  const scope = tenant === undefined ? {} : { 'fsched-tenant': tenant };
  const headers = { 'content-type': 'application/octet-stream', ...scope };
  const { sha256 } = (await node.request('/files', { method: 'POST', headers, body })).json;
  const request = { sha256, ...config };
  const unverified = await node.post('/functions', { ...request, verify: false }, scope);
  // An older checkout does not verify deployments, and rejects the field `verify`.
  const { status, json } =
    unverified.status === 400 ? await node.post('/functions', request, scope) : unverified;
  assert.ok(status < 300, `deploying ${config.name}: ${JSON.stringify(json)}`);
  return json.task_id;
}

/** Deploys `count` copies of `work.py`, and returns their names. */
export async function deployCopies(node: DaemonProcess, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => `work-${index}`);
  for (const name of names) await deploy(node, name, 'work.py');
  return names;
}
