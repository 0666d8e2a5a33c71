/** Tests which launcher a node chooses, and the error if none runs. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmod, copyFile, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { readProcess, readProcFile } from '../../../../../node/base/os/procfs.ts';
import { parseCpuList } from '../../../../../node/llc/cpu-list.ts';
import { type LauncherPaths, openLauncher } from '../../../../../node/worker/launcher/open-launcher.ts';
import { eventually } from '../../../../support/eventually.ts';
import { LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { MINIMAL_SPEC } from './spec.ts';

const COMPILER = 'cc';
const NO_COMPILER = spawnSync(COMPILER, ['--version']).status !== 0 && 'there is no C compiler';
const NAME = `launcher-${process.arch}`;

/** Creates an empty package directory and data directory. */
async function places(): Promise<Required<LauncherPaths> & AsyncDisposable> {
  const root = await mkdtemp(join(tmpdir(), 'fsched-places-'));
  return {
    folder: join(root, 'made'),
    shipped: root,
    compiler: 'no-such-compiler',
    [Symbol.asyncDispose]: () => rm(root, { recursive: true }),
  };
}

async function failureOf(given: LauncherPaths): Promise<string> {
  const opened = await openLauncher(given, silentLogger);
  assert.ok(!opened.ok);
  return opened.error;
}

describe('the launcher of a node', () => {
  test('a node uses the packaged launcher if that binary runs', async () => {
    await using given = await places();
    await copyFile(LAUNCHER_PATH, join(given.shipped, NAME));
    const opened = await openLauncher(given, silentLogger);
    assert.ok(opened.ok);
    await using launcher = opened.value;
    assert.equal(launcher.path, join(given.shipped, NAME));
  });

  test('the launcher moves a thread to other CPUs, and back', async () => {
    await using given = await places();
    await copyFile(LAUNCHER_PATH, join(given.shipped, NAME));
    const opened = await openLauncher(given, silentLogger);
    assert.ok(opened.ok);
    await using launcher = opened.value;
    const held = await launcher.start({ ...MINIMAL_SPEC, isHeld: true });
    const ready = held.ok ? await held.value.ready : held;
    assert.ok(ready.ok);
    const allowed = () =>
      parseCpuList(/Cpus_allowed_list:\s*(.*)/.exec(readProcFile(`/proc/${ready.value}/status`))?.[1] ?? '');
    for (const cpus of [allowed().slice(-1), allowed()]) {
      launcher.setAffinity([ready.value], cpus, null);
      await eventually(`the move to ${cpus}`, () => allowed().join() === cpus.join());
    }
  });

  test('a node compiles the launcher once if the packaged binary fails or has another version', {
    skip: NO_COMPILER,
  }, async () => {
    await using given = await places();
    await writeFile(join(given.shipped, NAME), 'no program', { mode: 0o755 });
    for (const compiler of [COMPILER, given.compiler]) {
      const opened = await openLauncher({ ...given, compiler }, silentLogger);
      assert.ok(opened.ok, opened.ok ? '' : opened.error);
      await using launcher = opened.value;
      assert.deepEqual(
        [launcher.path],
        (await readdir(given.folder)).map((name) => join(given.folder, name)),
      );
    }
  });

  test('opening the launcher fails with the reason if there is no working binary, compiler or directory', async () => {
    await using given = await places();
    assert.match(await failureOf(given), /no launcher.*gcc/);
    const broken = join(given.shipped, NAME);
    await writeFile(broken, '#!/bin/false\n', { mode: 0o755 });
    assert.match(await failureOf(given), /doesn't run.*gcc/);
    await writeFile(broken, '#!/nowhere\n');
    assert.match(await failureOf(given), /ENOENT.*gcc/);
    assert.match(await failureOf({ ...given, folder: join(broken, 'made') }), /ENOTDIR: not a directory/);
    if (NO_COMPILER === false) {
      const refuses = join(given.shipped, 'refuses');
      await writeFile(refuses, '#!/bin/sh\necho "out of registers" >&2\nexit 1\n', { mode: 0o755 });
      assert.match(await failureOf({ ...given, compiler: refuses }), /: out of registers$/);
    }
  });

  test('a node raises a health warning while its launcher cannot be restarted', async () => {
    await using given = await places();
    const path = join(given.shipped, NAME);
    await copyFile(LAUNCHER_PATH, path);
    const opened = await openLauncher(given, silentLogger);
    assert.ok(opened.ok);
    await using launcher = opened.value;
    const held = await launcher.start({ ...MINIMAL_SPEC, isHeld: true });
    const ready = held.ok ? await held.value.ready : held;
    assert.ok(held.ok && ready.ok);
    assert.equal(launcher.healthWarning, null);
    await chmod(path, 0o600);
    const init = readProcess(ready.value)?.parent ?? 0;
    process.kill(readProcess(init)?.parent ?? 0, 'SIGKILL');
    await held.value.ended;
    assert.equal((await launcher.start(MINIMAL_SPEC)).ok, false);
    assert.match(launcher.healthWarning ?? '', /EACCES/);
    await chmod(path, 0o700);
    await eventually('it is back', async () => (await launcher.start(MINIMAL_SPEC)).ok);
    assert.equal(launcher.healthWarning, null);
  });
});
