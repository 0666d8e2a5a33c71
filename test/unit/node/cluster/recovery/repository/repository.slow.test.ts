/** The contract of a repository, against the real restic and against the fake. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../../../../node/base/os/adapters.ts';
import { Repository } from '../../../../../../node/cluster/recovery/repository/repository.ts';
import {
  type ResticOptions,
  resticFor,
  textOf,
} from '../../../../../../node/cluster/recovery/repository/restic.ts';
import { scratch } from '../../../../../support/builders/directories.ts';
import { eventually } from '../../../../../support/eventually.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';
import { FakeRepository } from '../../../../../support/fake-repository.ts';

const skip = spawnSync('restic', ['version']).status !== 0 && 'restic is not installed';
const KEYS = { part: 'keys', number: 1, clusterId: 'c', series: 's' } as const;
const VOLUME = { part: 'volume', tenant: 'a.b', name: 'c_d', tenantSinceMs: 5, sizeBytes: 7 } as const;
const bytesOf = (text: string) => Readable.from([Buffer.from(text)]);

function setUp(t: TestContext) {
  const root = scratch({ 'cluster-key': 'keys' });
  t.after(() => root[Symbol.dispose]());
  const options = { address: root.at('a "b", c'), credentials: { password: '-p ä$' } };
  const open = (more: Partial<ResticOptions> = {}) =>
    new Repository(resticFor({ ...options, ...more }, systemClock));
  return { root, options, open };
}

for (const kind of ['restic', 'the fake'])
  test(`${kind} keeps finished backups, and no stream that failed`, {
    skip: kind === 'restic' && skip,
  }, async (t) => {
    const { root, open } = setUp(t);
    const repository = kind === 'restic' ? open() : new FakeRepository(Date.now);
    assert.equal(await repository.id(), null);
    await repository.create();
    assert.ok(await repository.id());
    const state = await repository.saveStream('b1', { part: 'state' }, 'state', bytesOf('the state'));
    async function* broken() {
      yield randomBytes(2 ** 20);
      throw new Error('the node has died');
    }
    await assert.rejects(repository.saveStream('b1', VOLUME, 'cut.tar', broken()), /node has died/);
    await repository.unlock();
    await repository.saveStream('b1', VOLUME, 'a.tar', bytesOf('files'));
    assert.equal((await repository.catalog()).unfinished.length, 2);
    await repository.verify(await repository.saveFile('b1', KEYS, root.at('cluster-key')));
    const [backup = assert.fail()] = (await repository.catalog()).backups;
    const { part: _, ...volume } = VOLUME;
    assert.equal(backup.volumes.length, 1);
    assert.partialDeepStrictEqual(backup, { id: 'b1', clusterId: 'c', series: 's', volumes: [volume] });
    assert.equal(await textOf(repository.read(backup.volumes[0]?.snapshot ?? '', 'a.tar')), 'files');
    await assert.rejects(textOf(repository.read(state.snapshot, 'a.tar')));
    await repository.verify(state);
    await assert.rejects(repository.verify({ ...state, file: 'a.tar' }));
    assert.equal(await repository.hasUnreadableSnapshot(), false);
    await repository.check(0);
    await repository.remove([backup.keys]);
    assert.deepEqual((await repository.catalog()).backups, []);
  });

test('a wrong password and lost data are errors, and no missing repository', { skip }, async (t) => {
  const { open, options } = setUp(t);
  const lowered: number[] = [];
  const repository = open({ lower: (pid) => lowered.push(pid) });
  await repository.create();
  assert.equal(lowered.length, 1);
  await assert.rejects(
    open({ credentials: { password: 'other' } }).id(),
    /^ResticError: restic: wrong password/,
  );
  await repository.saveStream('b1', { part: 'state' }, 'state', bytesOf('the state'));
  const [pack = assert.fail()] = globSync(`${options.address}/data/*/*`);
  const bytes = readFileSync(pack);
  rmSync(pack);
  writeFileSync(pack, bytes.fill(0, 20, 24));
  // restic divides packs by the first byte of their names.
  const turn = Number.parseInt(basename(pack).slice(0, 2), 16);
  await assert.rejects(repository.check(turn), /contains errors/);
  rmSync(`${options.address}/data`, { recursive: true });
  mkdirSync(`${options.address}/data`);
  await assert.rejects(repository.check(0), /contains errors/);
});

test('a cache hides no damage from a check, or from reading a backup back', { skip }, async (t) => {
  const { root, open, options } = setUp(t);
  const repository = open({ cacheDirectory: root.at('cache') });
  await repository.create();
  await repository.saveStream('b1', { part: 'state' }, 'state', bytesOf('the state'));
  const [{ snapshot } = assert.fail()] = (await repository.catalog()).unfinished;
  const damage = (folder: string) => {
    const [file = assert.fail()] = globSync(`${options.address}/${folder}/*`);
    const bytes = readFileSync(file);
    rmSync(file);
    writeFileSync(file, bytes.fill(0, 20, 24));
  };
  damage('index');
  assert.equal(await textOf(repository.read(snapshot, 'state')), 'the state');
  await assert.rejects(repository.verify({ snapshot, file: 'state' }), { damage: 'repairable' });
  await assert.rejects(repository.check(0), { damage: 'repairable' });
  damage('snapshots');
  assert.equal(await open().hasUnreadableSnapshot(), true);
});

test('restic is stopped when it stalls or is aborted, and saves nothing', { skip }, async (t) => {
  const { open, options } = setUp(t);
  await open().create();
  const clock = new FakeClock();
  const aborted = new AbortController();
  const restic = resticFor({ ...options, signal: aborted.signal }, clock);
  const stall = () =>
    textOf(restic(['backup', '--stdin'], { input: new Readable({ read() {} }), silenceMs: 100 }));
  // restic writes NAME-tmp-N and renames it. That file locks nothing, and stays if restic is stopped meanwhile.
  const locks = () =>
    readdirSync(`${options.address}/locks`).filter((name) => !name.includes('-tmp-')).length;
  for (const [end, expected] of [
    [() => clock.advance(100), /no progress/],
    [() => aborted.abort(new Error('deposed')), /deposed/],
  ] as const) {
    const failed = assert.rejects(stall(), expected);
    await eventually('the lock', () => locks() > 0);
    end();
    await failed;
    await open().unlock();
    assert.equal(locks(), 0);
  }
  const env = {
    ...process.env,
    RESTIC_REPOSITORY: options.address,
    RESTIC_PASSWORD: options.credentials.password,
  };
  assert.equal(execFileSync('restic', ['--no-cache', 'list', 'snapshots', '-q'], { env }).toString(), '');
});

test('a missing restic is named', async (t) => {
  const { root, open } = setUp(t);
  mkdirSync(root.at('bin'));
  execFileSync('sh', ['-c', 'ln -s "$(command -v nice)" bin/'], { cwd: root.path });
  t.mock.property(process, 'env', { PATH: root.at('bin') });
  await assert.rejects(open().id(), /restic is not installed/);
});
