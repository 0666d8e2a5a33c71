/** Tests how an operator sees rejected calls, cache ways and instances, on two real daemons with emulated resctrl. */
import assert from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

const cluster = await TestCluster.of(2, ['--llc', 'emulated']);
const node = await cluster.follower();
const user = new FunctionUser(node);
const operator = new TenantCaller(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
user.write({ 'nap.py': 'import time\ndef handler(event):\n    time.sleep(event.get("sleep", 0))\n' });
await user.json('deploy', 'nap.py', '--max-instances', '1');

test('the response header, the statistics and the overview report the same cache ways for a call', async () => {
  const { headers } = await node.fetch('/functions/nap/invoke', { method: 'POST' });
  const { cache, instances } = await user.json('stats', 'nap');
  const { ways, mask } = instances[0].cache;
  assert.equal(
    headers.get('fsched-cache'),
    `class=shared, ways=${ways}, mask="${mask.toString(16)}", enforcement=emulated`,
  );
  assert.deepEqual(cache, [{ class: 'shared', ways, enforcement: 'emulated', calls: 1 }]);
  const [nap] = (await cluster.first.get('/calls')).json.functions;
  assert.deepEqual([nap.name, nap.calls, nap.cache[0].mask], ['nap', 1, mask]);
});

test("a tenant's operator can stop a stuck instance, which fails its call and creates an audit entry", async () => {
  const stuck = node.post('/functions/nap/invoke', { sleep: 600 });
  const { id } = await eventually('a busy instance', async () =>
    (await user.json('instances')).instances.find(({ calls }: { calls: number }) => calls === 1),
  );
  await operator.ok('PUT', '/tenants/other', {});
  const { token } = await operator.ok('POST', '/tokens', {
    kind: 'api',
    name: 'other',
    scope: 'operate',
    tenant: 'other',
  });
  const stranger = new TenantCaller(node, { token });
  assert.deepEqual((await stranger.ok('GET', '/instances')).instances, []);
  assert.deepEqual((await stranger.ok('GET', '/calls')).functions, []);
  assert.equal((await stranger.request('DELETE', `/instances/${id}`)).status, 404);

  assert.equal((await user.json('instances', 'stop', id.slice(0, 8))).id, id);
  const { status, json } = await stuck;
  assert.deepEqual([status, json.failure], [422, 'crash']);
  assert.ok(JSON.stringify(await operator.ok('GET', '/audit')).includes(id));
  assert.equal((await node.post('/functions/nap/invoke', {})).status, 200);
});

test('a node serves probes under 1,030 calls to one function, and counts the excess as rejected', async () => {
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
