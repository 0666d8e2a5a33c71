/** What a visitor of a URL cannot do: pose as an event, or read another visitor's responses from a foreign page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readConfigFile } from '../../../../node/master/functions/read-config.ts';
import { signedHeaders } from '../../../support/lambda/sign.ts';
import { API_PORT, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

const SERVER = `exports.handler = () => ({ status: 200, body: '{}' });`;
const PUBLIC_SERVER = { serve: 'node main.js', url: 'public' };
const DAILY = { name: 'daily', function_name: 'shop', cron: '@daily' };

test('a visitor can post to / only while no schedule or source posts there', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, apiToken } = cluster.first;
  const { function_url: url } = await api.deploy('shop', SERVER, PUBLIC_SERVER);
  const statusOf = async (method: string, path = '', headers = {}) =>
    (await api.request(method, new URL(path, url).href, method === 'POST' ? '{}' : undefined, headers))
      .status;
  assert.equal(await statusOf('POST'), 200, 'a form');
  await api.deploy('other', SERVER, PUBLIC_SERVER);
  await api.ok('POST', '/schedules', { ...DAILY, name: 'other', function_name: 'other' });
  await api.ok('POST', '/schedules', { ...DAILY, name: 'command', command: ['node', 'main.js'] });
  assert.equal(await statusOf('POST'), 200, 'beside a command, and the schedule of another function');

  await api.ok('POST', '/schedules', DAILY);
  assert.equal(await statusOf('POST'), 403);
  assert.equal(await statusOf('POST', '?a'), 403);
  assert.equal(await statusOf('GET'), 200);
  assert.equal(await statusOf('POST', 'login'), 200);
  await api.ok('PATCH', '/functions/shop', { url: 'token' });
  assert.equal(
    await statusOf('POST', '', { authorization: `Bearer ${apiToken}` }),
    200,
    'a token may invoke',
  );

  await api.ok('PATCH', '/functions/shop', { url: 'public', event_path: '/tick' });
  assert.equal(await statusOf('POST'), 200, 'after the events have moved');
  assert.equal(await statusOf('POST', 'tick'), 403);
  await api.ok('PATCH', '/functions/shop', { event_path: '/' });
  assert.equal(await statusOf('POST'), 403);
  await api.ok('DELETE', '/schedules/daily');
  assert.equal(await statusOf('POST'), 200, 'after the schedule has gone');
  await api.ok('PUT', '/event-sources/jobs', {
    function_name: 'shop',
    rabbitmq: { url: 'amqp://mq.test', queue: 'jobs' },
  });
  assert.equal(await statusOf('POST'), 403, 'beside an event source');
});

test('only a route that names the event path opens it to visitors', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('shop', SERVER, { serve: 'node main.js', event_path: '/tick' });
  const statusThrough = async (path: string) => {
    const routes = [{ method: 'ANY', path, function_name: 'shop', access: 'public' }];
    const { url } = await api.ok('PUT', '/routes/site', { routes });
    return (await api.request('POST', new URL('/tick', url).href, '{}')).status;
  };
  assert.equal(await statusThrough('$default'), 403);
  assert.equal(await statusThrough('/{page}'), 403);
  assert.equal(await statusThrough('/tick'), 200);
});

test('CORS settings that give credentials to every site are refused wherever they can be set', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, address, time } = cluster.first;
  const cors = { allow_origins: ['https://a.example', 'https://*'], allow_credentials: true };
  const route = { method: 'GET', path: '/', function_name: 'shop' };
  await api.deploy('shop', SERVER, { url: 'public' });
  await api.deploy('plain', SERVER);
  await assert.rejects(api.deploy('new', SERVER, { url: 'public', url_cors: cors }), /allow_credentials/);
  const { sha256 } = await api.ok('POST', '/files', SERVER, RAW);
  const functions = [{ name: 'part', sha256, file_name: 'main.js', url: 'public', url_cors: cors }];
  for (const [method, path, body] of [
    ['PATCH', '/functions/shop', { url_cors: cors }],
    ['PUT', '/routes/site', { routes: [route], cors }],
    ['PUT', '/routes/site', { routes: [{ ...route, preflight: cors }] }],
    ['PUT', '/projects/whole', { functions }],
  ] as const) {
    const { status, text } = await api.request(method, path, body);
    assert.deepEqual([status, /allow_credentials/.test(text)], [400, true], `${path}: ${text}`);
  }
  const key = await api.ok('POST', '/tokens', { kind: 'api', scope: 'admin', aws: true });
  const signer = { id: key.aws_access_key_id, secret: key.aws_secret_access_key, atMs: time.nowMs() };
  const url = '/2021-10-31/functions/plain/url';
  const body = JSON.stringify({ AuthType: 'NONE', Cors: { AllowOrigins: ['*'], AllowCredentials: true } });
  const headers = signedHeaders(signer, {
    method: 'POST',
    url,
    headers: { host: `${address}:${API_PORT}` },
    body,
  });
  assert.match((await api.request('POST', url, body, headers)).text, /allow_credentials/);
  const file = Buffer.from(JSON.stringify({ url_cors: cors }));
  assert.match(
    JSON.stringify(await readConfigFile({ read: async () => file }, {})),
    /"error".*allow_credentials/,
  );
  await api.ok('PATCH', '/functions/shop', { url_cors: { ...cors, allow_origins: ['https://*.a.example'] } });
});
