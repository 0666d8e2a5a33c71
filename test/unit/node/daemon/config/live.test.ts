import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defaultsOf } from '../../../../../node/daemon/config/config.ts';
import { LiveConfig } from '../../../../../node/daemon/config/live.ts';

const START = defaultsOf({}, { name: 'host', homeDirectory: '/home/me', memoryBytes: 2 ** 30 });

test('a running node applies reloadable options and lists those that need a restart', () => {
  const live = new LiveConfig(START);
  const { current } = live;
  const next = { ...START, queueLimit: 5, listen: ['/ip4/0.0.0.0/tcp/1'], rest: { ...START.rest } };
  assert.deepEqual(live.apply(next), { changed: { queueLimit: 5 }, needRestart: ['listen'] });
  assert.deepEqual(
    [current.queueLimit, current.listen],
    [5, START.listen],
    'an existing reference sees the new values',
  );
  assert.deepEqual(live.apply(START), { changed: { queueLimit: START.queueLimit }, needRestart: [] });
});
