import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { hiddenFiles } from '../../../../../node/master/functions/hidden-files.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { directoryWith, writeFiles } from '../../../../support/builders/directories.ts';
import { imageVariant, pullOfLayers } from '../../../../support/builders/images.ts';
import { mounting, putVolume } from '../../../../support/builders/volumes.ts';
import { NO_IMAGES } from '../../../../support/no-images.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

function setUp(t: TestContext) {
  const root = directoryWith(t);
  const { stateStore, apply } = stateAtLevel(SUPPORTED_LEVEL);
  apply(putVolume());
  const leases = { open: 0 };
  const acquire = async ({ sha256 }: Pick<Task, 'sha256'>) => {
    if (sha256.startsWith('f')) return fail({ code: 'MISSING', message: 'no member has it' } as const);
    leases.open += 1;
    return succeed({ directory: join(root, sha256), entries: [], release: () => void leases.open-- });
  };
  let count = 0;
  const version = (files: Record<string, string>, mount = 'data:db'): Task => {
    const sha256 = String(++count).padStart(64, '0');
    writeFiles(join(root, sha256), files);
    return mounting({ id: `v${count}`, sha256 }, [mount]);
  };
  const warnings = (task: Task) =>
    hiddenFiles(task, {
      stateStore,
      bundles: { acquire },
      images: { ...NO_IMAGES, acquire },
      imageKeeper: { pullOf: ({ sha256 }) => succeed({ ...pullOfLayers([]), sha256 }) },
      stopped: new AbortController().signal,
    });
  const named = async (task: Task) => /version: ([^;]*)/.exec((await warnings(task)).join())?.[1];
  const live = (task: Task) => apply({ type: 'task-create', task });
  return { root, version, warnings, named, live, leases };
}

test('only the files that neither the seed nor the live version has are named', async (t) => {
  const { version, named, warnings, live, leases } = setUp(t);
  const seed = { 'db/same': '1', 'db/edited': '1' };
  live(version(seed));
  assert.equal(await named(version({ ...seed, 'app.py': 'new', 'db/.gitkeep': '' })), undefined);
  const changed = { ...seed, 'db/edited': '2', 'db/sub/new': '' };
  assert.equal(await named(version(changed)), 'db/edited, db/sub/new');
  assert.match((await warnings(version(changed))).join(), /hides new or changed/);
  live(version(changed));
  assert.equal(await named(version(changed)), undefined);
  assert.equal(await named(version(seed)), undefined);
  assert.equal(leases.open, 0);
});

test('a volume that the function has not had hides all files, unless the deploy creates it', async (t) => {
  const { version, named, warnings } = setUp(t);
  const files = Object.fromEntries([...'abcdefg'].map((name) => [`db/${name}`, '']));
  assert.equal(await named(version(files)), 'db/a, db/b, db/c, db/d, db/e and 2 more');
  assert.match((await warnings(version(files))).join(), /may lack/);
  assert.equal(await named(version(files, 'new:db')), undefined);
  assert.equal(await named(version(files, 'data:/db')), undefined);
});

test("the files of an image are compared below the mount's place in each version", async (t) => {
  const { version, named, live } = setUp(t);
  const inImage = (workingDirectory: string, files: Record<string, string>): Task => {
    const task = version(files);
    const image = { sha256: task.sha256, variants: [imageVariant({ workingDirectory })] };
    return { ...task, deployment: { handler: null, dependencies: null, image } };
  };
  live(inImage('/app', { 'app/db/old': '' }));
  assert.equal(
    await named(inImage('/srv', { 'srv/db/old': '', 'srv/db/new': '', 'db/other': '' })),
    'db/new',
  );
});

test('a link is not followed, and code that cannot be read is reported', async (t) => {
  const { root, version, warnings } = setUp(t);
  const linked = version({ 'other/file': '' });
  symlinkSync('other', join(root, linked.sha256, 'db'));
  assert.deepEqual(await warnings(linked), []);
  assert.match((await warnings({ ...linked, sha256: 'f'.repeat(64) })).join(), /no member has it/);
});

test("another tenant's volume of the same name hides nothing", async (t) => {
  const { version, warnings } = setUp(t);
  assert.deepEqual(await warnings({ ...version({ 'db/new': '' }), tenant: 'red' }), []);
});
