import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import manifest from '../../package.json' with { type: 'json' };
import { readSources } from '../import-graph.ts';
import { ROOT } from '../suites.ts';

const { chooseTask, TASKS } = await import(join(ROOT, 'test/task-table.mjs'));

test('every task runs an existing file, and gets its options', () => {
  for (const kind of Object.keys(TASKS))
    for (const name of Object.keys(TASKS[kind].names)) {
      const words: string[] = chooseTask(kind, [name, 'a b']);
      assert.ok(
        words.some((word) => word.endsWith('.ts') && existsSync(join(ROOT, word))),
        name,
      );
      assert.equal(words.at(-1), 'a b');
    }
  assert.equal(chooseTask('test', []).at(-1), 'quick');
  assert.equal(chooseTask('test', ['-h']), null);
  assert.deepEqual(chooseTask('test', ['test/unit']), ['test/run.ts', 'test/unit']);
  assert.deepEqual(
    chooseTask('simulate', ['--seed', '1']),
    chooseTask('simulate', ['faults', '--seed', '1']),
  );
});

test('a missing or unknown name lists the names', () => {
  const bench = (...words: string[]) =>
    spawnSync(process.execPath, ['test/tasks.mjs', 'bench', ...words], { cwd: ROOT, encoding: 'utf8' });
  const listed = bench();
  const refused = bench('constructor');
  assert.deepEqual([listed.status, refused.status], [0, 2]);
  for (const text of [listed.stdout, refused.stderr]) assert.match(text, /^ {2}neighbours /m);
});

test('the scripts and tasks that documents and CI name exist', () => {
  const texts = readSources('{README,CONTRIBUTING}.md', '{docs,predictor}/**/*.md', '.ci/run', 'test/ci.ts');
  for (const [file, text] of texts)
    for (const [command, script = '', name] of text.matchAll(/npm run ([\w:]*\w)(?: -- ([a-z][\w-]*))?/g)) {
      assert.ok(script in manifest.scripts, `${file}: ${command}`);
      if (name && script in TASKS) assert.ok(name in TASKS[script].names, `${file}: ${command}`);
    }
});
