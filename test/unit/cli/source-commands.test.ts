import assert from 'node:assert/strict';
import { test } from 'node:test';
import { removedTriggers } from '../../../cli/projects/deploy/removed-triggers.ts';
import { droppedFlags } from '../../../cli/triggers/dropped-flags.ts';
import { type SourceFields, toSourceFields } from '../../../protocols/schema/event-source-fields.ts';
import { KAFKA, SQS, settingsOf, TARGET } from '../node/calls/sources/fixtures.ts';

test('a repeated add names each setting that it would reset by leaving it out', () => {
  const dropped = (stored: SourceFields, given: SourceFields) =>
    droppedFlags(TARGET, toSourceFields(settingsOf(stored)), given).join(' ');
  const batches = { batch_size: 5, batch_window_seconds: 2, filters: [{ body: ['a'] }], max_concurrency: 1 };
  const queue = { sqs: SQS, ...batches, report_batch_item_failures: true };
  assert.equal(
    dropped(queue, { sqs: SQS }),
    '--batch-size --batch-window --report-batch-item-failures --filter --max-concurrency',
  );
  assert.equal(
    dropped({ sqs: { ...SQS, region: 'other', unwrap: 's3' } }, { sqs: SQS }),
    '--region --unwrap',
  );
  const login = {
    group: 'g',
    start: 'latest',
    tls: true,
    sasl: 'PLAIN',
    max_retries: 0,
    dead_letter_topic: 'd',
  } as const;
  assert.equal(
    dropped({ kafka: { ...KAFKA, ...login } }, { kafka: { ...KAFKA, tls: false } }),
    '--group --start --tls --sasl --max-retries --dead-letter',
  );
  assert.equal(dropped(queue, { ...queue, batch_size: 7 }), '');
  assert.equal(dropped({ sqs: SQS, batch_size: 10 }, { sqs: SQS }), '');
  assert.equal(dropped(queue, { kafka: KAFKA }), '');
});

test('a deploy removes a trigger whose event is gone, and is refused if the event only lacks its queue', () => {
  const plan = { name: 'shop', sources: [{ name: 'kept', function_name: 'f' }] };
  const running = [
    ...['kept', 'old'].map((name) => ({ name, project: 'shop' })),
    { name: 'own', project: null },
  ];
  assert.deepEqual(removedTriggers(plan, new Set(['queue:kept', 'queue:own']), running), ['old']);
  assert.throws(
    () => removedTriggers(plan, new Set(['queue:old']), running),
    /running trigger old would be removed/,
  );
});
