import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { OtlpLogs } from '../../../../../node/calls/logs/otlp-logs.ts';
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
