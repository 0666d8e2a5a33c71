/** What `instances`, `stats` and `top` show of processes and their calls, on two real daemons. */
import assert from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { after, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import type { InstanceList } from '../../../client/index.ts';
import { LOAN_IDLE_MS } from '../../../node/calls/host/types.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(2, ['--llc', 'emulated']);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
// All work executes on the master, so that calls and runs meet in one process.
await user.ok('drain', node.name);
user.write({
  'nap.py': 'import time\ndef handler(event):\n    time.sleep(event.get("sleep", 0))\n',
  'site/server.js': `require('node:http').createServer((_, reply) => reply.end('{}')).listen(process.env.PORT);`,
});

async function instancesOf(name: string): Promise<InstanceList['instances']> {
  const { instances }: InstanceList = (await node.get('/instances')).json;
  return instances.filter((each) => each.function_name === name);
}

/** Waits for the figures, because a gateway reports its calls a moment after them. */
const untilOnly = (name: string, expected: Partial<InstanceList['instances'][number]>) =>
  eventually(`one instance with ${JSON.stringify(expected)}`, async () => {
    const [instance, ...others] = await instancesOf(name);
    assert.partialDeepStrictEqual(instance, expected);
    return others.length === 0 && instance;
  });

for (const [name, ...source] of [
  ['nap', 'nap.py'],
  ['site', 'site', '--serve', 'node server.js'],
] as const)
  test(`the instance of ${name} stays listed after a durable call, and counts calls from every node`, async () => {
    await user.ok('deploy', ...source, '--max-instances', '1');
    const invoke = async (query: string, via = node) =>
      assert.equal((await via.post(`/functions/${name}/invoke${query}`, {})).status, 200);
    for (const via of cluster.nodes) for (let count = 0; count < 30; count++) await invoke('', via);
    const { id } = await untilOnly(name, { state: 'idle', calls: 0 });
    // A run would start a process of its own while a gateway has borrowed this one.
    await setTimeout(2 * LOAN_IDLE_MS.bestEffort);
    await invoke('?durable=true');
    assert.equal((await instancesOf(name))[0]?.id, id);
    await untilOnly(name, { id, state: 'idle', calls: 0, finished_calls: 61 });

    assert.match(await user.ok('instances'), new RegExp(`^${id.slice(0, 8)} +${name}@1 +idle +61 `, 'm'));
    assert.equal((await user.json('stats', name)).instances[0].id, id);
    const { functions } = (await node.get('/calls')).json;
    assert.equal(functions.find((each: { name: string }) => each.name === name).cache[0].instances, 1);

    await invoke('');
    await untilOnly(name, { id, finished_calls: 62 });
  });

const HANDLER = `
import subprocess, time
time.sleep(0.5)
def handler(event, context):
    if event.get('child'): return subprocess.call(['sleep', '0.2'])
    end = time.process_time() + 0.05
    while time.process_time() < end: pass
    time.sleep(0.1)
`;

test("stats tells a cold start, computing and sleeping apart, and does not guess at a child's time", async () => {
  user.write({ 'f.py': HANDLER });
  await user.ok('deploy', 'f.py', '--max-slowdown', '1.1', '--no-verify');
  await user.ok('invoke', 'f', '{}');
  const { latency_split: split, target } = await user.json('stats', 'f');
  const shown = JSON.stringify(split);
  assert.ok(split.cold_start_ms >= 490 && split.own_wait_ms >= 50, shown);
  assert.ok(split.compute_ms >= 45 && split.compute_ms < 100, shown);
  assert.deepEqual([split.samples, split.unknown_ms, target.missed], [1, 0, 1]);
  await user.ok('invoke', 'f', '{"child":true}');
  assert.match(await user.ok('stats', 'f', '--since', '1h'), /^ +not attributable +\d/m);
});

test('a node serves probes under 1,030 calls to one function, and counts the excess as rejected', async () => {
  await user.ok('undrain', node.name);
  const leave = new AbortController();
  setMaxListeners(0, leave.signal);
  const statuses: number[] = [];
  for (let each = 0; each < 1030; each++)
    node
      .fetch('/functions/nap/invoke', {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '{"sleep": 600}',
        signal: leave.signal,
      })
      .then(
        ({ status }) => statuses.push(status),
        () => null,
      );
  try {
    await eventually('six refusals', () => statuses.length >= 6);
    for (const probe of ['/livez', '/readyz'])
      assert.equal((await fetch(`${node.rest}${probe}`)).status, 200);
    assert.deepEqual(statuses.slice(0, 6), Array(6).fill(429));
    await eventually(
      'every refusal to be counted',
      async () => (await node.get('/calls')).json.total.rejected === statuses.length,
    );
  } finally {
    leave.abort();
  }
});
