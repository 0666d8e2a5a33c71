import assert from 'node:assert/strict';
import { test } from 'node:test';
import { portToTry, withFoundPort } from '../../../../../node/master/functions/found-port.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const server = (handler = {}, settings = {}): Task => ({
  ...TASK,
  settings,
  deployment: {
    dependencies: null,
    handler: { runtime: 'http', file: 'a.js', name: 'server', command: 'node a.js', ...handler },
  },
});
const on = (port: number) => `the server listens on port ${port}; use $PORT, or deploy with --port ${port}`;
const portOf = (task: Task) => task.deployment?.handler?.port;

test("a server's only port is tried, unless it is random, a debugger's, or contradicts the user", () => {
  assert.equal(portToTry(server(), on(3000)), 3000);
  assert.equal(portToTry(server(), on(32_768)), undefined);
  assert.equal(portToTry(server(), on(9229)), undefined);
  assert.equal(portToTry(server(), `${on(3000)}\nthe server listens on several ports`), undefined);
  assert.equal(portToTry(server({ port: 81 }, { port: 81 }), on(3000)), undefined);
  assert.equal(portToTry(server(), 'it exited'), undefined);
});

test('no port is tried for an image', () => {
  const image = { sha256: '0'.repeat(64), variants: [] };
  const task = { ...TASK, deployment: { dependencies: null, handler: null, image } };
  assert.equal(portToTry(task, on(3000)), undefined);
});

test('the same command keeps a found port, but not one that was a setting', () => {
  const found = withFoundPort(server(), undefined, 3000);
  assert.equal(portOf(found), 3000);
  assert.equal(found.settings?.port, undefined);
  assert.equal(portOf(withFoundPort(server(), found, undefined)), 3000);
  assert.equal(portOf(withFoundPort(server(), found, 4000)), 4000);
  assert.equal(portOf(withFoundPort(server({ command: 'node b.js' }), found, undefined)), undefined);
  assert.equal(portOf(withFoundPort(server(), server({ port: 81 }, { port: 81 }), undefined)), undefined);
  assert.equal(portOf(withFoundPort(server({ port: 81 }, { port: 81 }), found, undefined)), 81);
});
