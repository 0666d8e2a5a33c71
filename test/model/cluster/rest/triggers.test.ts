/** The routes of schedules, webhooks and event sources. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addTenant } from '../features/steps.ts';
import { askedOf, column, HANDLER, shareScene, watchAudit } from './scene.ts';

const SCHEDULE = { name: 'nightly', function_name: 'f', cron: '0 3 * * *' };
const SECRET = 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
const WEBHOOK = { name: 'ci', url: 'https://example.com/x?y=1', secret: `whsec_${SECRET}` };
const shared = shareScene();

test('a schedule has the requested fields and defaults for the others, and is listed and fetched by name', async () => {
  const { api } = await shared();
  const made = await api.request('POST', '/schedules', SCHEDULE);
  const defaults = {
    timezone: 'UTC',
    parameters: null,
    max_slowdown: null,
    missed: 'once',
    overlap: 'allow',
  };
  assert.partialDeepStrictEqual(made, {
    status: 201,
    json: { ...SCHEDULE, ...defaults, created_by: 'node node-1' },
  });
  assert.deepEqual(await api.ok('GET', '/schedules'), { schedules: [made.json] });
  assert.deepEqual(await api.ok('GET', '/schedules/nightly'), made.json);
  const explicit = {
    name: 'own',
    timezone: 'Europe/Berlin',
    parameters: [1],
    max_slowdown: 2,
    missed: 'all',
    overlap: 'skip',
  };
  assert.partialDeepStrictEqual(await api.ok('POST', '/schedules', { ...SCHEDULE, ...explicit }), explicit);
  assert.partialDeepStrictEqual(await api.request('GET', '/schedules/none'), {
    status: 404,
    json: { message: 'there is no schedule "none" in tenant default; GET /schedules lists them' },
  });
});

test('a malformed schedule is refused and never reaches the service', async (t) => {
  const { api, master } = await shared();
  const create = t.mock.method(master.schedules, 'create');
  for (const changes of [
    { name: 'two words' },
    { name: '../x' },
    { cron: '' },
    { cron: 'x'.repeat(257) },
    { missed: 'never' },
    { overlap: true },
    { timezone: 5 },
    { function_name: undefined },
    { max_slowdown: 0.5 },
  ]) {
    const refused = await api.request('POST', '/schedules', { ...SCHEDULE, ...changes });
    assert.equal(refused.status, 400, `${JSON.stringify(changes)}: ${refused.text}`);
  }
  const nested = (depth: number) =>
    `{"name":"a","function_name":"f","cron":"@daily","parameters":${'['.repeat(depth)}${']'.repeat(depth)}}`;
  for (const depth of [101, 20_000])
    assert.equal((await api.request('POST', '/schedules', nested(depth))).status, 400);
  assert.deepEqual(askedOf(create), []);
  assert.equal((await api.request('POST', '/schedules', nested(100))).status, 201);
  const exact = nested(1)
    .replace('[]', '9007199254740993')
    .replace(/"name": ?"\w+"/, '"name":"exact"');
  assert.match((await api.request('POST', '/schedules', exact)).text, /"parameters":9007199254740993/);
  // The limit on a body's values does not count those of the event, which has only a limit in bytes.
  const wide = { ...SCHEDULE, name: 'wide', parameters: Array(110_000).fill(0) };
  assert.match((await api.request('POST', '/schedules', wide)).json.message, /at most \d+ KiB as JSON/);
});

test('a schedule can be paused, resumed and deleted by name', async () => {
  const { api } = await shared();
  await api.ok('POST', '/schedules', { ...SCHEDULE, name: 'paused' });
  const pause = (body: object, name = 'paused') => api.request('POST', `/schedules/${name}/pause`, body);
  assert.deepEqual((await pause({ paused: true })).json.paused, true);
  assert.deepEqual((await pause({ paused: false })).json.paused, false);
  assert.equal((await pause({})).status, 400);
  assert.equal((await pause({ paused: true }, 'none')).status, 404);
  assert.equal((await api.request('DELETE', '/schedules/paused')).json.name, 'paused');
  assert.equal((await api.request('DELETE', '/schedules/none')).status, 404);
});

test('a new webhook accepts a base64 secret with or without its prefix, and its name is audited', async (t) => {
  const { node, api, master } = await shared();
  const create = t.mock.method(master.webhooks, 'create');
  const audited = watchAudit(node);
  const { status, text } = await api.request('POST', '/webhooks', WEBHOOK);
  assert.equal(status, 201, text);
  await api.ok('POST', '/webhooks', { ...WEBHOOK, name: 'cd', secret: SECRET, function_name: 'f' });
  const [first, second] = askedOf(create);
  assert.deepEqual(Buffer.from(first?.secret ?? []).toString('base64'), SECRET);
  assert.deepEqual(second?.secret, first?.secret);
  assert.deepEqual([first?.url, first?.functionName, second?.functionName], [WEBHOOK.url, null, 'f']);
  assert.deepEqual(
    audited().map(({ action, subject }) => [action, subject]),
    [
      ['POST /webhooks', 'ci'],
      ['POST /webhooks', 'cd'],
    ],
  );
  const listed = await api.request('GET', '/webhooks');
  assert.deepEqual(column(listed.json.webhooks, 'name'), ['ci', 'cd']);
  assert.ok(!listed.text.includes(SECRET));
  assert.equal((await api.request('DELETE', '/webhooks/ci')).status, 200);
  assert.equal((await api.request('DELETE', '/webhooks/none')).status, 404);
});

test('an invalid webhook URL or secret is refused without echoing the secret', async (t) => {
  const { api, master } = await shared();
  const create = t.mock.method(master.webhooks, 'create');
  for (const changes of [
    { url: 'example.com' },
    { url: 'ftp://example.com' },
    { url: 'file:///etc/passwd' },
    { url: 'https://user:password@example.com' },
    { url: `https://example.com/${'x'.repeat(2048)}` },
    { secret: 'too-short-a-secret' },
    { secret: undefined },
    { secret: undefined, events: 'runs' },
    { format: 'slack' },
    { events: 'heartbeat', function_name: 'sort' },
  ]) {
    const refused = await api.request('POST', '/webhooks', { ...WEBHOOK, ...changes });
    assert.equal(refused.status, 400, `${JSON.stringify(changes)}: ${refused.text}`);
    assert.doesNotMatch(refused.text, /too-short|password/);
  }
  assert.deepEqual(askedOf(create), []);
});

test("a tenant's token reads and changes only the event sources of its tenant", async (t) => {
  const { node, master } = await shared();
  const sqs = { queue_url: 'https://sqs.eu-west-1.amazonaws.com/123456789012/jobs' };
  const credentials = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
  const source = { function_name: 'work', sqs, credentials, paused: true };
  const acme = await addTenant(node, 'acme');
  const other = await addTenant(node, 'other');
  for (const each of [acme, other]) await each.deploy('work', HANDLER);
  for (const name of ['jobs', 'mail']) await other.ok('PUT', `/event-sources/${name}`, source);
  const put = t.mock.method(master.sources, 'put');
  const audited = watchAudit(node);
  assert.equal((await acme.request('PUT', '/event-sources/jobs', { function_name: 'work' })).status, 400);
  await acme.ok('PUT', '/event-sources/jobs', source);
  assert.partialDeepStrictEqual(askedOf(put), [{ credentials, by: audited()[0]?.who }]);
  const shown = await acme.ok('GET', '/event-sources/jobs');
  assert.partialDeepStrictEqual(shown, {
    tenant: 'acme',
    name: 'jobs',
    function_name: 'work',
    sqs,
    paused: true,
  });
  assert.deepEqual(await acme.ok('GET', '/event-sources'), { event_sources: [shown] });
  assert.equal((await acme.request('GET', '/event-sources/mail')).status, 404);
  assert.equal((await acme.ok('POST', '/event-sources/jobs/pause', { paused: false })).paused, false);
  await acme.ok('DELETE', '/event-sources/jobs');
  assert.partialDeepStrictEqual((await other.ok('GET', '/event-sources')).event_sources, [
    { name: 'jobs', paused: true },
    { name: 'mail' },
  ]);
  assert.deepEqual(await acme.ok('GET', '/event-sources'), { event_sources: [] });
});
