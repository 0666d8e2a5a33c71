import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judge } from '../../../../../node/master/functions/public-check.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

async function judgementOf(command: string, scripts = {}): Promise<string> {
  using code = scratch({ 'package.json': JSON.stringify({ scripts }) });
  const handler = { runtime: 'http', file: 'a', name: 'a', command } as const;
  const judged = await judge(
    { ...handlerTask('shop'), deployment: { handler, dependencies: null } },
    undefined,
    {
      stateStore: stateAtLevel(10).stateStore,
      stopped: new AbortController().signal,
      bundles: { acquire: async () => succeed({ directory: code.path, entries: [], release() {} }) },
      load: async () => ({ type: 'loaded' }),
      probeDebugMode: async () => ({ type: 'answered', mode: null }),
    },
  );
  assert.ok(judged.ok);
  return judged.value.type;
}

test('a development server that reveals its source cannot be public', async () => {
  for (const command of ['next dev', 'npx nuxt dev', 'vite --host', 'strapi develop', 'nest start & vite']) {
    assert.equal(await judgementOf(command), 'private', command);
    assert.equal(await judgementOf('npm start', { start: 'npm run dev', dev: command }), 'private', command);
  }
});

test('a server of a built application can be public', async () => {
  for (const start of [
    'next start',
    'vite build && vite preview',
    'vite --port 1 preview',
    'astro preview',
    'nest start',
  ])
    assert.equal(await judgementOf('npm start', { start, dev: 'vite' }), 'passed', start);
});
