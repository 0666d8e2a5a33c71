import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textOf, warnOfFiles } from '../../../../../node/master/functions/ephemeral-advice.ts';
import type { EphemeralFile } from '../../../../../protocols/schema/ephemeral-files.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { MAX_MOUNTS } from '../../../../../protocols/schema/volume.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const FILE: EphemeralFile = { taskId: 't', writer: 'instance', path: 'a.db', directory: null, exists: true };
const warn = (files: readonly Partial<EphemeralFile>[], task: Partial<Task> = {}) =>
  warnOfFiles(
    'f',
    files.map((each) => ({ ...FILE, ...each })),
    { ...handlerTask('f'), ...task },
    { named: () => undefined },
  );

test('the warning names three distinct files', () => {
  const messageOf = (paths: string) => warn([...paths].map((path) => ({ path }))).message;
  assert.match(messageOf('abca'), /: a, b, c;/);
  assert.match(messageOf('abcd'), /: a, b, c and more;/);
});

test('the warning says when the data of each kind of writer is deleted', () => {
  for (const [files, fates] of [
    [[{}, { exists: false }], /a\.db; it is deleted [^;]*$/],
    [[{ exists: false }], /a\.db; it was deleted [^;]*$/],
    [[{ writer: 'command' }], /a\.db; what a release [^;]*$/],
    [[{}, { writer: 'command' }], /a\.db; it is deleted .*; what a release/],
  ] as const)
    assert.match(warn(files).message, fates);
});

test('the remedy has only the steps that the files need', () => {
  const settings = { volumes: [{ name: 'x', path: '/x' }] };
  for (const [path, steps] of [
    ['a.db', 'make the function write a.db in /x'],
    ['~/a.db', 'replace any /tmp in their paths with /x (~ is /tmp), and run: fsched update f --env HOME=/x'],
    ['/x/a.db', null],
  ] as const) {
    const warning = warn([{ path }], { settings });
    assert.equal(textOf(warning), warning.message + (steps ? `; to keep future data, ${steps}` : ''));
  }
});

test('the remedy stays within the limits on the number, paths and names of volumes', () => {
  const files = Array.from({ length: MAX_MOUNTS + 1 }, (_, at) => ({
    path: `d${at}/a`,
    directory: `d${at}`,
  }));
  assert.equal(warn(files).remedy?.match(/--volume/g)?.length, MAX_MOUNTS);
  assert.match(textOf(warn([{ path: '/proc/a', directory: '/proc' }])), /f --volume f-data:\/data$/);
  assert.match(textOf(warn([{}], { name: 'a'.repeat(64) })), /--volume a{50}-data:/);
  assert.match(textOf(warn([{}], { name: '_' })), /--volume function-data:/);
});
