import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reachesEventPath } from '../../../../../node/calls/entries/urls/event-path.ts';

test('every spelling of an event path reaches it', () => {
  for (const target of [
    ...[
      '/jobs/tick',
      '/jobs/tick/',
      '/jobs/tick?b',
      '/JOBS/Tick',
      '/jobs/%74ick',
      '/jobs%2ftick',
      '//jobs//tick',
    ],
    ...[
      '/a/../jobs/tick',
      '/jobs/tick;a',
      '/jobs\\tick',
      '/jobs/tick#a',
      '//host/jobs/tick',
      '/jobs/tick.json',
    ],
    `/${'a/../'.repeat(600)}jobs/tick`,
  ])
    assert.ok(reachesEventPath('POST', target, '/jobs/tick?a=1'), target);
  assert.ok(reachesEventPath('POST', '/cron.php/a', '/cron.php'));
  assert.ok(reachesEventPath('POST', '/tick', '/%54ick/'));
  for (const target of ['/', '/jobs', '/jobs/ticket', '/jobs/tick/7', '/a?/jobs/tick'])
    assert.ok(!reachesEventPath('POST', target, '/jobs/tick'), target);
});

test('a chosen event path is closed to every method, and a default one to POST', () => {
  assert.ok(reachesEventPath('GET', '/tick', '/tick'));
  for (const path of ['/', '/events']) {
    assert.ok(reachesEventPath('POST', path, path), path);
    assert.ok(!reachesEventPath('GET', path, path), path);
    assert.ok(!reachesEventPath('POST', '/login', path), path);
  }
});
