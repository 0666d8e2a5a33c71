import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathProblem, targetOf } from '../../../../../node/worker/isolation/volume-paths.ts';
import { parseMount } from '../../../../../protocols/schema/volume.ts';

const isAllowed = (imageDirectory: string | null, ...mounts: string[]) =>
  pathProblem(mounts.map(parseMount), { imageDirectory, taken: ['/srv/node'] }) === null;

test('a relative path is in the code, or in the working directory of an image', () => {
  assert.deepEqual(
    [null, '/app', ''].map((imageDirectory) => targetOf(parseMount('a:db'), { imageDirectory })),
    ['/var/task/db', '/app/db', '/db'],
  );
});

test('a volume hides nothing that the sandbox needs, and only an image has its own system directories', () => {
  const verdicts = (path: string) => [null, '/app'].map((image) => isAllowed(image, `a:${path}`));
  for (const path of ['/', '/proc/x', '/etc', '../x', '~/x', '/srv', '/srv/node/x'])
    assert.deepEqual(verdicts(path), [false, false], path);
  for (const path of ['.', '/var', '/usr/x', '/etc/x']) assert.deepEqual(verdicts(path), [false, true], path);
  for (const path of ['db', '/device', 'a..b', '/var/lib/x'])
    assert.deepEqual(verdicts(path), [true, true], path);
});

test('two volumes share neither a name nor a directory', () => {
  for (const other of ['a:/y', 'b:/var/task/x/y', 'b:x', 'b:x/y/z'])
    assert.equal(isAllowed(null, 'a:x/y', other), false, other);
  assert.ok(isAllowed(null, 'a:x/y', 'b:x/yz'));
});
