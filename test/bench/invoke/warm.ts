/** Measures calls to functions that are already loaded, through every entry. Calls have a token unless a row says so. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { startWorkerd } from '../../support/workerd.ts';
import { compare, type Durations, type System } from './compare.ts';
import { type Setup, Setups } from './setups.ts';
import { callOnce, HANDLERS, startGranian, startProxiedServer } from './systems.ts';
import { EVENT } from './wrk.ts';

interface Row extends Pick<System, 'peer' | 'goal'> {
  /** @default usual */
  readonly setup?: Parameters<Setups['of']>[0];
  readonly start: (setup: Setup) => Promise<System>;
}

const python = (setup: Setup): Promise<System> => setup.invoke('python', 'double.py');
const pythonUrl = (setup: Setup): Promise<System> => setup.url('web', 'web.py');
const server = (setup: Setup): Promise<System> =>
  setup.url('server', 'server.mjs', '--serve', 'node server.mjs', '--max-instances', '1');

async function profiled(setup: Setup, name: string, ...flags: string[]): Promise<System> {
  const system = await setup.invoke(name, 'double.py', ...flags);
  await setup.user.ok('benchmark', name, '--event', EVENT);
  return system;
}

async function route(setup: Setup): Promise<System> {
  const { url, host = '', ...system } = await pythonUrl(setup);
  const routes = [{ method: 'POST', path: '/items/{id}', function_name: 'web' }];
  setup.user.write({ 'routes.json': JSON.stringify({ routes }) });
  await setup.user.ok('routes', 'set', 'api', 'routes.json');
  return { ...system, url: `${url}items/1`, host: host.replace('web', 'api') };
}

async function lambda(setup: Setup): Promise<System> {
  const { token: _token, url, ...system } = await python(setup);
  const key = await setup.user.json('token', 'create', '--aws');
  const signer = { id: key.aws_access_key_id, secret: key.aws_secret_access_key };
  return { ...system, url: new URL('/2015-03-31/functions/python/invocations', url).href, signer };
}

const ROWS: Readonly<Record<string, Row>> = {
  python: { peer: 'granian', goal: 1, start: python },
  'python-no-gateways': { peer: 'python', setup: 'no gateways', start: python },
  'python-benchmarked': { peer: 'python', goal: 1, start: (setup) => profiled(setup, 'benchmarked') },
  'python-guaranteed': {
    peer: 'python',
    setup: 'emulated cache',
    start: (setup) => profiled(setup, 'guaranteed', '--max-slowdown', '1.1'),
  },
  'python-local-user': {
    peer: 'python',
    goal: 0.9,
    start: (setup) => python(setup).then(({ token: _token, ...system }) => system),
  },
  'python-url': { peer: 'python', goal: 0.8, start: pythonUrl },
  'python-route': { peer: 'python', goal: 0.8, start: route },
  'python-lambda': { peer: 'python', start: lambda },
  'python-tracing': { peer: 'python', setup: 'tracing', start: python },
  'python-tls': { peer: 'python', setup: 'TLS', start: python },
  'python-url-tls': { peer: 'python-url', setup: 'TLS', start: pythonUrl },
  'python-other-node': { peer: 'python', setup: 'two nodes', start: python },
  node: { peer: 'workerd', goal: 0.6, start: (setup) => setup.invoke('node', 'double.mjs') },
  'node-url': { peer: 'node', goal: 0.8, start: (setup) => setup.url('node-web', 'web.mjs') },
  'server-url': { peer: 'nginx', goal: 0.6, start: server },
  'fetch-url': {
    peer: 'server-url',
    goal: 0.83,
    start: (setup) => setup.url('fetch', 'fetch.mjs', '--max-instances', '1'),
  },
};

const PEERS = {
  granian: startGranian,
  workerd: (stack: AsyncDisposableStack) => startWorkerd(stack, HANDLERS['fetch.mjs']),
  nginx: startProxiedServer,
};
const NAMES = [...Object.keys(ROWS), ...Object.keys(PEERS)];

/**
 * Measures the rows of each setup in a table of their own, beside their peers. Idle daemons of other setups would take
 * a good part of two CPUs.
 * @param names the rows to measure. A ratio needs the row's peer too.
 * @param baseline a built checkout of another version, which is measured beside each row
 */
export async function warm(
  names: readonly string[] = NAMES,
  baseline?: string,
  durations?: Durations,
): Promise<void> {
  for (const name of names) assert.ok(NAMES.includes(name), `${name} is not one of ${NAMES.join(', ')}`);
  const rows = names.filter((name) => name in ROWS);
  for (const [setup, own] of Map.groupBy(rows, (name) => ROWS[name]?.setup ?? 'usual')) {
    const peers = names.filter((name) =>
      name in PEERS ? setup === 'usual' : own.some((row) => ROWS[row]?.peer === name),
    );
    console.log(`\nsetup: ${setup}`);
    await measure([...own, ...peers], baseline, durations);
  }
}

async function measure(names: readonly string[], baseline?: string, durations?: Durations): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const ours = new Setups(stack);
  const theirs = baseline && new Setups(stack, join(baseline, 'dist/fsched.js'));
  const systems: Record<string, System> = {};
  for (const [name, { setup = 'usual', start, peer, goal }] of Object.entries(ROWS)) {
    if (!names.includes(name)) continue;
    systems[name] = { ...(await start(await ours.of(setup))), peer, goal };
    if (theirs) systems[`${name}, baseline`] = { ...(await start(await theirs.of(setup))), peer: name };
  }
  for (const [name, start] of Object.entries(PEERS))
    if (names.includes(name)) systems[name] = await start(stack);
  for (const system of Object.values(systems)) await callOnce(system);
  if (systems.python) {
    const { result } = await (await ours.of('usual')).user.json('invoke', '--durable', 'python', EVENT);
    console.log(`sandbox: ${result.isolation.sandbox}; cache ways: ${result.enforcement}`);
  }
  await compare(systems, durations);
}
