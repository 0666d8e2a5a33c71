import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { optionsProblem } from '../../../../../node/master/sources/kafka-options.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { aSource, KAFKA, settingsOf } from '../../calls/sources/fixtures.ts';
import { JOBS, setUp } from './master-fixture.ts';

const kafka = (changes = {}) => settingsOf({ kafka: { ...KAFKA, ...changes } });
const latest = kafka({ start: 'latest' });

test('only a new Kafka source gets signed headers, and with "latest" the ends of its topic', async () => {
  const formatAfter = async (level: number, ...settings: (typeof latest)[]) => {
    const { put, stateStore } = setUp(level);
    for (const each of settings) assert.equal(await put({ settings: each }), 'OK');
    const { hasSignedHeaders, origin } = stateStore.eventSources.named(JOBS) ?? assert.fail();
    return [hasSignedHeaders, origin?.ends];
  };
  assert.deepEqual(await formatAfter(6, latest, latest), [true, [5]]);
  assert.deepEqual(await formatAfter(6, kafka(), latest), [true, undefined]);
  assert.deepEqual(await formatAfter(6, settingsOf()), [undefined, undefined]);
});

test('a source from an earlier release keeps its format, and a new one of a project gets its origin', async () => {
  const { put, service, stateStore, run } = setUp(6);
  const stored = () => stateStore.eventSources.named(JOBS) ?? assert.fail();
  run({ type: 'event-source-put', source: aSource({ settings: latest, paused: true }), replaces: null });
  await put({ settings: latest });
  await service.problemOf(stored(), false);
  assert.deepEqual([stored().hasSignedHeaders, stored().origin], [undefined, undefined]);
  assert.deepEqual([await service.problemOf(stored(), true), stored().origin?.ends], [null, [5]]);
});

test('bisection and a past start are accepted, and a start in the future is refused', async () => {
  for (const changes of [{ bisect: true }, { start_at: '2020-01-01T00:00:00Z' }]) {
    assert.equal(await setUp(6).put({ settings: kafka(changes) }), 'OK');
  }
  assert.equal(await setUp(6).put({ settings: kafka({ start_at: '2999-01-01T00:00:00Z' }) }), 'BAD_REQUEST');
});

test('a client certificate needs TLS and its own key, without a passphrase', { skip: noCertificates }, () => {
  using authority = new Authority();
  const own = authority.issue();
  const other = authority.issue();
  const problem = (key: string | undefined, tls = true) => {
    const pair = {
      KAFKA_CLIENT_CERTIFICATE: readFileSync(own.certFile, 'utf8'),
      ...(key && { KAFKA_CLIENT_KEY: key }),
    };
    return optionsProblem(kafka({ tls }), pair, 0);
  };
  const key = readFileSync(own.keyFile, 'utf8');
  assert.equal(problem(key), null);
  assert.match(problem(key, false) ?? '', /needs TLS/);
  assert.match(problem(undefined) ?? '', /need each other/);
  assert.match(problem(readFileSync(other.keyFile, 'utf8')) ?? '', /belong together/);
  assert.match(problem(key.replace('PRIVATE', 'ENCRYPTED PRIVATE')) ?? '', /passphrase/);
});
