import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { optMounts } from '../../../../../node/worker/isolation/opt-view.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test("layers are mounted around the node's own paths under /opt, or not at all", (t) => {
  const source = directoryWith(t, { bootstrap: '', 'java/lib/a.jar': '', 'python/a.py': '' });
  symlinkSync('python', join(source, 'link'));
  const mounts = (...occupied: string[]) =>
    optMounts(source, occupied)
      ?.map((each) => `${each.kind} ${each.source.replace(source, '.')} ${each.path}`)
      .sort();
  assert.deepEqual(mounts('/usr/bin/python3', '/optional'), ['directory . /opt']);
  assert.deepEqual(mounts('/opt/java/openjdk', '/opt/fsched/runs'), [
    'directory ./java/lib /opt/java/lib',
    'directory ./python /opt/python',
    'file ./bootstrap /opt/bootstrap',
    'link python /opt/link',
  ]);
  for (const taken of ['/opt', '/opt/python', '/opt/bootstrap/bin', '/opt/link/bin'])
    assert.equal(mounts(taken), undefined, taken);
});

test('the number of mounts is bounded', (t) => {
  const sourceOf = (length: number) =>
    directoryWith(t, Object.fromEntries(Array.from({ length }, (_, index) => [index, ''])));
  assert.equal(optMounts(sourceOf(127), ['/opt/node'])?.length, 127);
  assert.equal(optMounts(sourceOf(128), ['/opt/node']), null);
});
