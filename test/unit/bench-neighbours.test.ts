import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LOADS, type Load } from '../bench/neighbours/traffic/loads.ts';
import { planSections } from '../bench/neighbours/traffic/plan.ts';
import { missedGoals, summarize } from '../bench/neighbours/traffic/report.ts';
import { bytesOf, eventOf, requestOf } from '../bench/neighbours/traffic/requests.ts';
import type { Round } from '../bench/neighbours/traffic/subject.ts';

const loadOf = (name: string): Load => LOADS.find((load) => load.name === name) ?? assert.fail(name);
const timings = (...timesMs: number[]) => timesMs.map((ms) => ({ ms, isOk: true }));
const rowsOf = (loads?: string, paths?: string): string[] =>
  planSections(loads, paths).flatMap((each) => each.loads.map(({ name }) => `${each.path.name} ${name}`));

const ROUND: Round = {
  idle: { calls: timings(4, 4, 5), health: [timings(1), timings(2)] },
  loaded: { calls: timings(4, 4.5, 4.5, 6), health: [timings(3), timings(4)] },
  work: { done: 100, bytes: 8e6, refused: 0, broken: 0, seconds: 2 },
  elections: 0,
  verdicts: { judged: 4, kept: 2 },
};

test('loads are selected by name, entry or shape, once each', () => {
  assert.deepEqual(rowsOf('durable,durable.small'), ['direct durable.small', 'direct durable.large-up']);
  assert.deepEqual(rowsOf('logs', 'tls,remote'), ['tls invoke.logs', 'remote invoke.logs']);
  assert.equal(rowsOf('basic').length, 6);
  assert.equal(rowsOf('all', 'all').length, 5 * LOADS.length);
});

test('an unknown load or path is refused', () => {
  for (const name of ['large', 'server.logs', 'constructor', '']) {
    assert.throws(() => planSections(name, undefined), RangeError);
    assert.throws(() => planSections(undefined, name), RangeError);
  }
});

test('the default rows have every path, entry and shape', () => {
  const words = (rows: string[]) => new Set(rows.flatMap((row) => row.split(/[ .]/)));
  assert.deepEqual(words(rowsOf()), words(rowsOf('all', 'all')));
});

test('an event is JSON of the given size', () => {
  for (const bytes of [14, 27, 320, 20_000]) {
    assert.equal(eventOf(bytes).length, bytes);
    assert.ok(Array.isArray(JSON.parse(eventOf(bytes)).items));
  }
});

test('a request has its order in the query or the event, and can be sent in chunks of one byte', () => {
  const front = { rest: 'rest', urls: 'urls', token: 't', signer: { id: 'i', secret: 's' } };
  const atUrl = requestOf(loadOf('server.chunked-down'), front);
  const invoke = requestOf(loadOf('invoke.logs'), front);
  assert.deepEqual([atUrl.origin, atUrl.url, atUrl.body], ['urls', '/?bytes=20000&piece=1', '']);
  assert.deepEqual([invoke.origin, invoke.body], ['rest', '{"lines":2000}']);
  assert.equal(
    bytesOf({ ...atUrl, url: '/', headers: {}, body: '{}' }, 1),
    'GET / HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n',
  );
});

test('a row compares each quantile with the idle one, and reports the worst node', () => {
  assert.deepEqual(summarize(loadOf('server.small'), [ROUND, ROUND]), {
    calls: 8,
    idleMs: 4,
    median: 1.125,
    p90: 1.2,
    rate: 50,
    failed: 0,
    neighbourFailed: 0,
    health: 3,
    elections: 0,
    keptByStats: 0.5,
    keptByClient: 0.75,
  });
  assert.equal(summarize(loadOf('server.large-down'), [ROUND]).rate, 4);
});

test('each goal can be missed, and only a full queue may refuse requests', () => {
  const missed = (change: Partial<Round>, name = 'server.small') =>
    missedGoals(summarize(loadOf(name), [{ ...ROUND, ...change }]), summarize(loadOf(name), [ROUND]));
  const { loaded, work } = ROUND;
  assert.deepEqual(missed({}), []);
  assert.deepEqual(missed({ loaded: { ...loaded, calls: timings(4.7) } }), ['median']);
  assert.deepEqual(missed({ loaded: { ...loaded, calls: timings(4, 4, 7.1) } }), ['p90']);
  assert.deepEqual(missed({ loaded: { ...loaded, calls: [{ ms: 1, isOk: false }] } }), ['failures']);
  assert.deepEqual(missed({ loaded: { ...loaded, health: [timings(1), timings(11)] } }), ['healthz']);
  assert.deepEqual(missed({ loaded: { calls: [], health: [] } }), ['median', 'p90', 'healthz']);
  assert.deepEqual(missed({ elections: 1 }), ['elections']);
  assert.deepEqual(missed({ work: { ...work, done: 74 } }), ['rate']);
  assert.deepEqual(missed({ work: { ...work, refused: 1 } }), ['failures']);
  assert.deepEqual(missed({ work: { ...work, refused: 1 } }, 'async.small'), []);
});
