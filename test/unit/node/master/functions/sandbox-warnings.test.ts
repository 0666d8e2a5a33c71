import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sandboxWarnings } from '../../../../../node/master/functions/sandbox-warnings.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { NO_RULES } from '../../../../support/no-rules.ts';

const sandboxLacks = { writableLayer: 'no overlay', privatePort: 'no ptrace' };
const NODES = [
  { name: 'able', allowsNetwork: true },
  { name: 'closed', sandboxLacks },
  { name: 'allowing', allowsNetwork: true, sandboxLacks },
  { name: 'open', allowsNetwork: true, sharesNetwork: true as const, sandboxLacks },
];

function warned(runtime: 'http' | 'node', settings = {}, revision = 3): string[] {
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null, revision };
  return sandboxWarnings({ ...handlerTask('f'), deployment, settings }, NODES, NO_RULES).map((text) =>
    text.replace(/, (?:its|other) .*:/, ':'),
  );
}

test('a deploy names the nodes where a server is read-only or its port is open, with the cause', () => {
  assert.deepEqual(warned('http'), ['on closed, allowing, open: no overlay', 'on open: no ptrace']);
  assert.deepEqual(warned('http', { network: false }), ['on closed, allowing, open: no overlay']);
  assert.deepEqual(warned('http', { network: true }), [
    'on allowing, open: no overlay',
    'on allowing, open: no ptrace',
  ]);
});

test('handlers and earlier revisions get no warning about what they would not use', () => {
  assert.deepEqual([warned('node', { network: true }), warned('http', { network: true }, 2)], [[], []]);
});
