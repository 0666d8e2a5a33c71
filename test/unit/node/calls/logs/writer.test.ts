/** Tenants' shares of the log entries that wait for the disk. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionFiles } from '../../../../../node/calls/logs/function-files.ts';
import { QUEUE_BYTES, Writer } from '../../../../../node/calls/logs/writer.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test("a tenant that fills the node's log queue leaves room for another, also after a failed write", async () => {
  const writer = new Writer(
    { keepLogsFor: 1000, keepLogsBytes: 1000 },
    { all: () => [], hasRoom: () => false, clock: new FakeClock(), logger: silentLogger },
  );
  const text = 'x'.repeat(QUEUE_BYTES.series / 4);
  const flood = (tenant: string) => {
    const files = new FunctionFiles('unused', { tenant, name: 'f' });
    for (let count = 0; count < 4; count++) writer.append(files, files.logs, 1, [text]);
    return Math.floor(files.logs.queuedBytes / text.length);
  };
  for (let at = 0; at < QUEUE_BYTES.node / QUEUE_BYTES.series; at++) assert.equal(flood('a'), 4);
  assert.equal(flood('a'), 1);
  await writer.flush();
  assert.deepEqual([flood('a'), flood('a.web'), flood('b')], [1, 3, 4]);
});

test("a tenant's queued requests take no room from its output", async () => {
  const writer = new Writer(
    { keepLogsFor: 1000, keepLogsBytes: 1000 },
    { all: () => [], hasRoom: () => false, clock: new FakeClock(), logger: silentLogger },
  );
  const text = 'x'.repeat(QUEUE_BYTES.series / 4);
  const flood = (kind: 'logs' | 'requests') => {
    const files = new FunctionFiles('unused', { tenant: 'a', name: 'f' });
    for (let count = 0; count < 4; count++) writer.append(files, files[kind], 1, [text]);
    return Math.floor(files[kind].queuedBytes / text.length);
  };
  assert.deepEqual([flood('requests'), flood('requests'), flood('requests')], [4, 4, 1]);
  assert.equal(flood('logs'), 4);
  await writer.flush();
  assert.equal(flood('requests'), 1);
  for (let at = 1; at < QUEUE_BYTES.node / QUEUE_BYTES.series; at++) assert.equal(flood('logs'), 4);
});
