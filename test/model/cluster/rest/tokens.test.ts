/** The routes for tokens and the audit trail. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fail } from '../../../../protocols/schema/outcome.ts';
import type { Body } from '../caller.ts';
import { CLIENT_ADDRESS } from '../node.ts';
import { askedOf, column, shareScene, watchAudit } from './scene.ts';

const DAY_MS = 86_400_000;
const shared = shareScene();

test('a new token has the requested settings, and defaults for the settings that were omitted', async (t) => {
  const { api, master } = await shared();
  const create = t.mock.method(master.tokens, 'create');
  const made = async (body: object) => {
    const reply = await api.request('POST', '/tokens', body);
    assert.equal(reply.status, 201, reply.text);
    return askedOf(create).at(-1);
  };
  assert.deepEqual(await made({ kind: 'api' }), {
    kind: 'api',
    name: 'unnamed',
    scope: 'submit',
    ttlMs: 90 * DAY_MS,
  });
  assert.deepEqual(await made({ kind: 'join' }), {
    kind: 'join',
    name: 'unnamed',
    role: 'voter',
    uses: 1,
    ttlMs: DAY_MS,
  });
  assert.deepEqual(
    await made({ kind: 'join', name: 'rack 7', role: 'worker', uses: null, ttl_seconds: null }),
    {
      kind: 'join',
      name: 'rack 7',
      role: 'worker',
      uses: null,
      ttlMs: null,
    },
  );
  assert.equal(create.mock.calls[0]?.arguments[1], 'node node-1');
});

test('a token secret is returned only on creation or rotation, and is not cacheable', async () => {
  const { node, api } = await shared();
  const created = await api.request('POST', '/tokens', { kind: 'api' }, { 'idempotency-key': 'once' });
  const rotated = await api.request('POST', `/tokens/${created.json.id}/rotate`);
  for (const reply of [created, rotated]) {
    assert.partialDeepStrictEqual(reply, { status: 201, headers: { 'cache-control': 'no-store' } });
    assert.match(reply.json.token, /^fsa_\w{64}$/);
  }
  await api.ok('POST', '/tokens', { kind: 'join', ttl_seconds: 60 });
  await node.time.pass(61_000);
  const listed = await api.request('GET', '/tokens');
  const revoked = await api.request('DELETE', `/tokens/${rotated.json.id}`);
  for (const { status, text } of [listed, revoked]) {
    assert.equal(status, 200);
    assert.doesNotMatch(text, /fsa_|"token"|sha256|"key"/);
  }
  assert.deepEqual(column(listed.json.tokens, 'state').slice(0, 2), ['expired', 'active']);
});

test('invalid token requests are refused', async (t) => {
  const { api, master } = await shared();
  const create = t.mock.method(master.tokens, 'create');
  const bad: readonly object[] = [
    {},
    { kind: 'root' },
    { kind: 'api', scope: 'all' },
    { kind: 'api', uses: 2 },
    { kind: 'api', role: 'voter' },
    { kind: 'join', scope: 'admin' },
    { kind: 'join', uses: 0 },
    { kind: 'join', uses: 1.5 },
    { kind: 'api', ttl_seconds: 0 },
    { kind: 'api', ttl_seconds: 1e12 },
    { kind: 'api', name: '' },
    { kind: 'api', name: 'a\u001b[31m' },
    { kind: 'api', name: 'x'.repeat(65) },
  ];
  for (const body of bad)
    assert.equal((await api.request('POST', '/tokens', body)).status, 400, JSON.stringify(body));
  for (const id of ['x', `fsa_${'5'.repeat(64)}`, '0'.repeat(17)])
    assert.equal((await api.request('DELETE', `/tokens/${id}`)).status, 400, id);
  assert.equal((await api.request('DELETE', '/tokens/0123456789abcdef')).status, 404);
  assert.equal((await api.request('POST', '/tokens/0123456789abcdef/rotate')).status, 404);
  assert.deepEqual(askedOf(create), []);
});

const ID = '0123456789abcdef';
const AUDITED_REQUESTS: readonly [string, string, Body, string, string][] = [
  ['DELETE', '/cluster/workers/node-b', undefined, 'DELETE /cluster/workers/:id', 'node-b'],
  ['POST', '/cluster/worker/add', { host: '10.0.0.7' }, 'POST /cluster/worker/add', '10.0.0.7'],
  ['POST', '/predictor/model/select', { version: 3 }, 'POST /predictor/model/select', 'version 3'],
  ['POST', '/predictor/model/train', undefined, 'POST /predictor/model/train', 'the model'],
  ['POST', '/tokens', { kind: 'api', scope: 'admin', name: 'ci' }, 'POST /tokens', 'api admin "ci"'],
  ['POST', `/tokens/${ID}/rotate`, undefined, 'POST /tokens/:id/rotate', ID],
  ['POST', `/tokens/${ID}/confirm`, undefined, 'POST /tokens/:id/confirm', ID],
  ['DELETE', `/tokens/${ID}`, undefined, 'DELETE /tokens/:id', ID],
];

test('the audit trail records the caller, action, subject and node, but no reads or submissions', async () => {
  const { node, api } = await shared();
  const { id, token } = await api.ok('POST', '/tokens', { kind: 'api', scope: 'admin', name: 'ann' });
  const ann = node.as({ token });
  const audited = watchAudit(node);
  for (const [method, path, body] of AUDITED_REQUESTS) await ann.request(method, path, body);
  assert.deepEqual(
    audited().map(({ atMs: _, ...entry }) => entry),
    AUDITED_REQUESTS.map(([, , , action, subject]) => ({
      who: 'ann',
      tokenId: id,
      node: node.id,
      clientAddress: CLIENT_ADDRESS,
      action,
      subject,
    })),
  );
  for (const [method, path, body] of [
    ['GET', '/tokens'],
    ['GET', '/audit'],
    ['POST', '/submit', { function_name: 'f' }],
    ['POST', '/tokens', { kind: 'none' }],
  ] as const)
    await ann.request(method, path, body);
  assert.equal(audited().length, AUDITED_REQUESTS.length);
});

test('an action is refused if the audit trail cannot record it', async (t) => {
  const { node, api, master } = await shared();
  t.mock.method(master, 'record', async () => fail({ code: 'UNAVAILABLE', message: 'the disks are slow' }));
  const run = t.mock.method(node.parts.services.master, 'run').mock;
  for (const [method, path, body] of AUDITED_REQUESTS)
    assert.equal((await api.request(method, path, body)).status, 503, path);
  assert.equal(run.callCount(), AUDITED_REQUESTS.length, 'the master was asked only to record');
});

test('the audit trail truncates a subject and escapes its control characters', async () => {
  const { node, api } = await shared();
  const audited = watchAudit(node);
  await api.request('DELETE', `/cluster/workers/${encodeURIComponent('a\u202eb\u0007')}`);
  await api.request('POST', '/cluster/worker/add', { host: 'h'.repeat(512) });
  assert.deepEqual(
    audited().map(({ subject }) => subject),
    ['a�b�', 'h'.repeat(512)],
  );
});

test('the audit trail starts at the requested time, and its pages stay stable while entries are added', async () => {
  const { node, api } = await shared();
  const select = (version: number) => api.request('POST', '/predictor/model/select', { version });
  await select(7);
  await node.time.pass(1000);
  const since = new Date(node.time.nowMs()).toISOString();
  for (let version = 0; version < 5; version += 1) await select(version);
  const seen: unknown[] = [];
  for (let query = ''; ;) {
    const { entries, next } = await api.ok('GET', `/audit?since=${since}&limit=2${query}`);
    seen.push(...column(entries, 'subject'));
    if (next === null) break;
    query = `&cursor=${next}`;
    await select(9);
  }
  assert.deepEqual(
    seen,
    [4, 3, 2, 1, 0].map((version) => `version ${version}`),
  );
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries, [
    { action: 'POST /predictor/model/select', subject: 'version 7' },
  ]);
  for (const query of ['limit=0', 'limit=100000', 'since=yesterday', 'since=2025-99-99T00:00:00Z'])
    assert.equal((await api.request('GET', `/audit?${query}`)).status, 400, query);
});
