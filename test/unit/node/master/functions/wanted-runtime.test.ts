import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { wantedRuntime } from '../../../../../node/master/functions/wanted-runtime.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const INSTALLED = [
  ...['3.11.7', '3.12.1', '3.13.0'].map((version) => ({ runtime: 'python' as const, version })),
  ...['24.1.0', '20.20.2'].map((version) => ({ runtime: 'node' as const, version })),
];

async function runtimeFor(output: string, files = {}, used = '3.11.7') {
  const interpreter = INSTALLED.find(({ version }) => version === used);
  return (await wantedRuntime(new Project(memoryFiles(files)), output, interpreter, INSTALLED))[0]
    ?.flags?.[1];
}

test('a dependency that needs a newer Python gets the flag for it', async () => {
  for (const log of [
    'Because the current Python version (3.11.7) does not satisfy Python>=3.12 and you require django==6.1',
    'the current Python version (3.11.7) does not satisfy\n      Python>=3.12,<4',
    "Package 'shop' requires a different Python: 3.11.7 not in '>=3.12'",
    'Ignored the following versions that require a different python version: 6.0 Requires-Python >=3.12',
  ])
    assert.equal(await runtimeFor(log), 'python3.12', log);
  assert.equal(await runtimeFor('does not satisfy Python<3.10'), undefined);
});

test('an error that another version may explain gets the installed one nearest to that of the project', async () => {
  assert.equal(await runtimeFor('SyntaxError', { '.nvmrc': '20' }), undefined, 'it runs on Python');
  assert.equal(await runtimeFor('gyp ERR!', { '.nvmrc': 'v18\n' }, '24.1.0'), 'nodejs20.x');
  assert.equal(
    await runtimeFor('gyp ERR!', { 'package.json': '{"engines": {"node": "^20"}}' }, '24.1.0'),
    'nodejs20.x',
  );
});

test("two versions never lead to each other, and an application's own error leads to none", async () => {
  const files = { '.nvmrc': '22' };
  assert.equal(await runtimeFor('gyp ERR!', files, '24.1.0'), 'nodejs20.x');
  assert.equal(await runtimeFor('gyp ERR!', files, '20.20.2'), undefined);
  assert.equal(await runtimeFor('Error: ENOENT\nNode.js v24.1.0', files, '24.1.0'), undefined);
});
