import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findOwnCgroup } from '../../../../../node/base/os/own-cgroup.ts';
import { scratch } from '../../../../support/builders/directories.ts';

const mount = (root: string, point: string, type = 'cgroup2') =>
  `35 24 0:30 ${root} ${point} rw,nosuid shared:9 master:1 - ${type} none rw\n`;

for (const [title, cgroup, mounts, expected] of [
  ['beside version 1', '1:cpu:/x\n0::/a/b\n', mount('/', '/v1', 'cgroup') + mount('/', '/v2'), '/v2/a/b'],
  ['at a bind mount', '0::/a\n', mount('/a', '/cg'), '/cg'],
  ['below a bind mount', '0::/ab/c\n', mount('/a', '/other') + mount('/ab', '/cg'), '/cg/c'],
  [
    'with a name that systemd has escaped',
    '0::/my\\x2dvm.scope/c\n',
    mount('/my\\134x2dvm.scope', '/cg'),
    '/cg/c',
  ],
  ['below a mount point with a space', '0::/a\n', mount('/', '/c\\040g'), '/c g/a'],
  ['outside every mount', '0::/b\n', mount('/a', '/cg'), null],
  ['of version 1 only', '1:cpu:/x\n', mount('/', '/cg'), null],
] as const)
  test(`the directory of a process's cgroup ${title} is ${expected}`, () => {
    using proc = scratch({ 'self/cgroup': cgroup, 'self/mountinfo': mounts });
    assert.equal(findOwnCgroup(proc.path), expected);
  });

test('a process has no cgroup if /proc is not mounted', () => {
  using proc = scratch();
  assert.equal(findOwnCgroup(proc.path), null);
});
