import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { MAX_EXPORT_QUEUE_BYTES, OtlpLogs } from '../../../../../node/calls/logs/otlp-logs.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startLogCollector } from '../../../../support/log-collector.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test('the OTLP exporter counts records that overflow its queue or that the collector refuses', async () => {
  await using collector = await startLogCollector(400);
  const options = { endpoint: collector.url, resource: {} };
  await using logs = new OtlpLogs(options, { clock: systemClock, logger: silentLogger });
  const entry = { atMs: 1, version: 1, requestId: null, stream: 'stdout', text: 'x'.repeat(32_256) } as const;
  for (let index = 0; index < 520; index++) logs.addEntry({ tenant: 'default', name: 'f' }, entry);
  assert.equal(logs.dropped, 8);
  await eventually('all batches refused', async () => logs.dropped === 520);
  assert.equal(collector.records.length, 512);
});

test('a tenant that fills the OTLP queue loses only its own records, and its share returns when they are sent', async () => {
  await using collector = await startLogCollector();
  const options = { endpoint: collector.url, resource: {} };
  await using logs = new OtlpLogs(options, { clock: systemClock, logger: silentLogger });
  const add = (tenant: string, text: string): void =>
    logs.addEntry({ tenant, name: 'f' }, { atMs: 1, version: 1, requestId: null, stream: 'stdout', text });
  const fitting = MAX_EXPORT_QUEUE_BYTES / 32_768;
  for (let index = 0; index < fitting + 8; index++) add('acme', 'x'.repeat(32_256));
  add('beta', 'quiet');
  assert.equal(logs.dropped, 8);
  await eventually('all records received', async () => collector.records.length === fitting + 1);
  assert.partialDeepStrictEqual(collector.records.at(-1), { body: 'quiet', 'fsched.tenant': 'beta' });
  add('acme', 'later');
  assert.equal(logs.dropped, 8);
});
