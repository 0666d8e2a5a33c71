import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { shadowWarnings } from '../../../../../node/code/runtimes/python/shadowed.ts';
import { REVISION_CASES } from '../../../../support/revision-cases.ts';
import { type Files, run } from './harness.ts';

describe('runtime revisions', { concurrency: 2 }, () => {
  for (const [name, { files, first, second }] of Object.entries(REVISION_CASES))
    test(`revisions 1 and 2 each keep their result: ${name}`, async () => {
      const resultAt = async (revision: number): Promise<string> => {
        const { values, exceptions } = await run(files, { revision });
        return [...values, ...exceptions.map(({ type }) => type)].join();
      };
      assert.deepEqual([await resultAt(1), await resultAt(2)], [first, second]);
    });
});

test('at revision 1, a record is logged by its logger level alone, in the format of logging', async () => {
  const source =
    'import logging\nlog = logging.getLogger("a")\nlog.setLevel("INFO")\ndef handler(event):\n    log.info("b")';
  assert.equal((await run({ 'app.py': source }, { revision: 1 })).stderr, 'INFO:a:b\n');
});

test('at revision 1, the invoked ARN has no qualifier', async () => {
  for (const files of [
    { 'app.py': 'def handler(event, context):\n    return context.invoked_function_arn' },
    { 'index.js': 'exports.handler = async (event, context) => context.invokedFunctionArn;' },
  ] as Files[]) {
    const { values } = await run(files, { revision: 1, callVariables: { FSCHED_QUALIFIER: 'live' } });
    assert.match(values.join(), /:function:demo"$/);
  }
});

/** The files that are reported as shadowed. The first file has the handler. */
async function shadowed(files: Files): Promise<string[]> {
  const read = async (path: string) => (files[path] === undefined ? null : Buffer.from(files[path]));
  const paths = Object.keys(files);
  return (await shadowWarnings({ paths, read }, paths[0] ?? '')).map((each) => each.replace(/ .*/, ''));
}

test('an imported sibling is reported if the root, the standard library or a dependency has its name', async () => {
  const found = await shadowed({
    'src/app.py': 'import os, secrets as s\nfrom helper import x\n# import json\n"""\nimport json\n"""',
    'src/helper.py': 'def f():\n    from config.db import y\ntry: import redis_om\nexcept: pass',
    'src/secrets.py': '',
    'src/config/__init__.py': '',
    'src/redis_om.py': '',
    'src/json.py': '',
    'config.py': '',
    'requirements.txt': 'Redis-OM',
  });
  assert.deepEqual(found, ['src/secrets.py', 'src/config/__init__.py', 'src/redis_om.py']);
});

test('a sibling is not reported if it wins, or if the code means the other module', async () => {
  const sibling = { 'src/secrets.py': '' };
  for (const files of [
    { 'app.py': 'import secrets', 'secrets.py': '' },
    { 'src/app.py': 'import secrets', 'src/__init__.py': '', ...sibling },
    { 'src/app.py': 'import secrets\nfrom . import secrets as own', ...sibling },
    { 'src/app.py': 'import secrets\nimport src.secrets', ...sibling },
    { 'src/app.py': 'import secrets', 'src/six-1.dist-info/METADATA': '', ...sibling },
    { 'src/queue.py': 'import queue' },
  ] as Files[])
    assert.deepEqual(await shadowed(files), [], JSON.stringify(files));
});

test('the search follows 64 files, and reports five modules', async () => {
  const chain = (length: number) =>
    Object.fromEntries(
      Array.from({ length }, (_, at) => [
        `src/m${at}.py`,
        `import os, ${at === length - 1 ? 'secrets' : `m${at + 1}`}`,
      ]),
    );
  assert.deepEqual(await shadowed({ ...chain(64), 'src/secrets.py': '' }), ['src/secrets.py']);
  assert.deepEqual(await shadowed({ ...chain(65), 'src/secrets.py': '' }), []);
  const names = ['csv', 'email', 'json', 'queue', 'random', 'secrets'];
  const siblings = Object.fromEntries(names.map((name) => [`src/${name}.py`, '']));
  assert.deepEqual(
    await shadowed({ 'src/app.py': `import ${names.join(', ')}`, ...siblings }),
    Object.keys(siblings).slice(0, 5),
  );
});

test("neither a sibling with its directory's name nor packages vendored elsewhere hide a shadowed module", async () => {
  for (const more of [
    { 'src/app.py': 'import secrets, src', 'src/src.py': '' },
    { 'other/a-1.dist-info/METADATA': '' },
  ])
    assert.deepEqual(await shadowed({ 'src/app.py': 'import secrets', 'src/secrets.py': '', ...more }), [
      'src/secrets.py',
    ]);
});
