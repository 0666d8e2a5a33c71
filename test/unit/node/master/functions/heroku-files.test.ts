import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hookWarnings, readHerokuFiles } from '../../../../../node/master/functions/heroku-files.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const BUILT: Task = { ...handlerTask('f'), settings: { build: 'make' } };

/** @param files null if the bundle is missing */
async function scriptsOf(files: Record<string, string> | null, task = BUILT): Promise<string[]> {
  using root = scratch(files ?? {});
  const lease = { directory: root.path, entries: [], release() {} };
  const { profiles } = await readHerokuFiles(task, {
    stopped: new AbortController().signal,
    bundles: { acquire: async () => (files ? succeed(lease) : fail({ code: 'MISSING', message: '' })) },
  });
  return [...profiles.keys()];
}

test('only shell scripts are read, and none of a plain handler or a missing bundle', async () => {
  const files = { '.profile.d/a.sh': '', '.profile.d/README': '' };
  assert.deepEqual(await scriptsOf(files), ['.profile.d/a.sh']);
  assert.deepEqual([await scriptsOf(files, handlerTask('f')), await scriptsOf(null)], [[], []]);
});

test('at most 16 scripts of a directory or of a chain are read', async () => {
  const chain = (prefix: string) =>
    Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`${prefix}${at}.sh`, `. ./${at + 1}.sh`]));
  for (const files of [chain('.profile.d/'), { ...chain(''), '.profile': 'source 0.sh' }])
    assert.equal((await scriptsOf(files)).length, 16);
});

test('only the hooks that exist are named', () => {
  const warn = (...programs: string[]) => hookWarnings({ profiles: new Map(), programs }, BUILT).join();
  assert.equal(warn('other'), '');
  assert.match(warn('post_compile'), /^bin\/post_compile is not run: use --build 'make && /);
  assert.match(warn('post_compile', 'pre_compile'), /^bin\/pre_compile and bin\/post_compile are not run/);
});
