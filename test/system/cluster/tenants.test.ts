/** Tenants on real daemons: isolation, quotas, and queue order across a master failover. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

/** Sleeps briefly and then echoes its standard input, which identifies the run. */
const PROGRAM = 'sleep 0.2\ncat\n';

test("two tenants stay isolated, and a tenant's limit of one concurrent run survives a master failover", async () => {
  await using cluster = await TestCluster.of(3);
  await cluster.untilVoters(3);
  const { first } = cluster;
  const put = (name: string, body: object) =>
    first.request(`/tenants/${name}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  // Retry, because members report their support for tenants only in their next gossiped status message.
  await eventually('a tenant', async () => (await put('acme', { limits: { runs: 1 } })).status === 200);
  const made = await first.post('/tokens', { kind: 'api', scope: 'submit', tenant: 'acme' });
  assert.equal(made.status, 201, JSON.stringify(made.json));
  const authorization = `Bearer ${made.json.token}`;
  const form = new FormData();
  form.set('file', new Blob([PROGRAM]), 'theirs.sh');
  const uploaded = await first.request('/controller/task/new', {
    method: 'POST',
    headers: { authorization },
    body: form,
  });
  assert.equal(uploaded.status, 200, JSON.stringify(uploaded.json));
  await first.upload('ours.sh', PROGRAM);
  const master = await cluster.master();
  const follower = cluster.nodes.find((node) => node !== master);
  assert.ok(follower);
  const submit = (name: string, number: number, headers: Record<string, string>) =>
    follower.post('/submit', { function_name: name, parameters: { number }, priority: number }, headers);
  const theirs = await Promise.all([1, 2, 3, 4].map((number) => submit('theirs', number, { authorization })));
  const ours = await submit('ours', 0, {});
  const ids = theirs.map(({ json }) => json.run_id);
  assert.equal(
    (await submit('ours', 0, { authorization })).status,
    404,
    "another tenant's functions are not found",
  );
  assert.equal((await follower.get(`/runs/${ours.json.run_id}`)).status, 200);
  const asked = await follower.request(`/runs/${ours.json.run_id}`, { headers: { authorization } });
  assert.equal(asked.status, 404);
  await master.kill('SIGKILL');
  const ended = await eventually('all runs to finish', async () => {
    const { status, json } = await follower.request('/runs', { headers: { authorization } });
    if (status !== 200) return false;
    const states = json.runs.map(({ state }: { state: string }) => state);
    return states.every((state: string) => state === 'succeeded') && json.runs;
  });
  assert.deepEqual(new Set(ended.map(({ run_id }: { run_id: string }) => run_id)), new Set(ids));
  const times = ended.map((run: { started_at: string; finished_at: string }) =>
    [run.started_at, run.finished_at].map((at) => Date.parse(at)),
  );
  times.sort(([one = 0]: number[], [other = 0]: number[]) => one - other);
  for (const [at, [start = 0]] of times.entries()) {
    const [, before = 0] = times[at - 1] ?? [];
    assert.ok(start >= before, `a run began ${before - start} ms before the previous one finished`);
  }
  const { json } = await follower.get('/tenants');
  const acme = json.tenants.find(({ name }: { name: string }) => name === 'acme');
  assert.deepEqual([acme.limits.runs, acme.ended_runs, acme.running, acme.queued], [1, 4, 0, 0]);
});
