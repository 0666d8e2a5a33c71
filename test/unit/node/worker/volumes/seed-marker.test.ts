import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { hasSeedMarker, SEED_MARKER_OPTION } from '../../../../../node/worker/volumes/seed-marker.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

test('only a global header with the marker counts, also in a large gzipped archive', async (t) => {
  const root = directoryWith(t, {
    file: '30 comment=fsched-awaits-seed\n',
    large: Array.from({ length: 500 }, () => crypto.randomUUID()).join(),
  });
  const isMarked = (...options: string[]): Promise<boolean> => {
    execFileSync('tar', [...options, '-cf', 'archive', 'file', 'large'], { cwd: root });
    return hasSeedMarker(join(root, 'archive'));
  };
  assert.equal(await isMarked('--format=posix', SEED_MARKER_OPTION), true);
  assert.equal(await isMarked('--format=posix', SEED_MARKER_OPTION, '--gzip'), true);
  assert.equal(await isMarked('--format=posix', '--pax-option=comment=as-git-writes'), false);
  assert.equal(await isMarked('--format=ustar'), false, 'a file with the text of the marker');
});
