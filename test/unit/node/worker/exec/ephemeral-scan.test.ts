import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { type ScanTarget, scanRun } from '../../../../../node/worker/exec/ephemeral/scan.ts';
import { scratch } from '../../../../support/builders/directories.ts';

/** Takes the names of files by directory, and returns the volume's directory by file. */
async function scan(files: Record<string, string>, changes: Partial<ScanTarget> = {}, script = ':') {
  using root = scratch();
  for (const [parent, names] of Object.entries(files))
    for (const path of names.split(/ +/).map((name) => root.at(parent, name))) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, 'x');
    }
  execFileSync('sh', ['-ec', script], { cwd: root.path });
  const found = await scanRun({
    directory: root.path,
    deployed: root.at('code'),
    imageDirectory: null,
    hasLayers: false,
    mounts: [],
    startedAtMs: 5000,
    ...changes,
  });
  return Object.fromEntries(found.map(({ path, directory }) => [path, directory]));
}

test('caches, logs, collected and temporary files are not data', async () => {
  for (const work of [
    '__pycache__/a.pyc .next/a.html var/cache/a.db cache.sqlite3 app.log.1 logs/a app.pid a.lock',
    'staticfiles/a.png static/admin/a.svg tmp/a a.tmp storage/framework/views/a.php celerybeat-schedule.db',
  ])
    assert.deepEqual(
      await scan({ work, tmp: 'a.png job/a.csv .cache/a.db .npm/a .rustup/a .config/go/a tmpab12cd34.db' }),
      {},
    );
});

test('a volume goes to the outermost directory that has no code', async () => {
  const work = 'a.db data/ab/c app/a.db app/media/a static/uploads/a.png';
  assert.deepEqual(await scan({ work, code: 'app/views/a.py data/.gitkeep', tmp: '.local/share/a' }), {
    'a.db': null,
    'app/a.db': null,
    'app/media/a': 'app/media',
    'data/ab/c': 'data',
    'static/uploads/a.png': 'static/uploads',
    '~/.local/share/a': null,
  });
});

test("an image's system directories get no volume", async () => {
  const files = {
    'layers/root/upper': 'var/lib/shop/a etc/a.conf run/a tmp/a tmp/a.db app/a.db',
    code: 'app/main',
  };
  assert.deepEqual(await scan(files, { imageDirectory: '/app', hasLayers: true }), {
    '/var/lib/shop/a': '/var/lib/shop',
    '/tmp/a.db': null,
    '/app/a.db': null,
  });
});

test('a database that was only opened is not data, unless its write-ahead log has changed', async () => {
  const script = 'cd work; touch -d @1 *.db; touch a.db-wal';
  assert.deepEqual(await scan({ work: 'a.db b.db b.db-wal' }, {}, script), { 'b.db': null });
});

test('links and FIFOs are skipped, and odd names are printable and in no flag', async () => {
  const script =
    'ln -s other tmp; cd work; ln -s ../other dir; ln -s ../other/a.db .; mkfifo b.db ../var-tmp';
  assert.deepEqual(await scan({ other: 'a.db', work: 'a\u001b/b c:d/e' }, {}, script), {
    'a�/b': null,
    'c:d/e': null,
  });
});

test('a large tree is sampled, and does not hide its sibling', async () => {
  const many = Array.from({ length: 300 }, (_, at) => `a/${at}/file`).join(' ');
  assert.deepEqual(Object.values(await scan({ work: `${many} z/a.db` })), ['z', 'a', 'a', 'a', 'a']);
});

test('a scan stops after eight sibling directories with data, and does not count those without', async () => {
  const many = (name: string) => Array.from({ length: 30 }, (_, at) => `${name}${at}/${name}`).join(' ');
  assert.equal(Object.keys(await scan({ work: `${many('a.log')} ${many('b.png')}` })).length, 8);
});

test("a server's writable layer and /var/tmp are scanned", async () => {
  assert.deepEqual(await scan({ 'layers/code/upper': 'a.db', 'var-tmp': 'b.db' }, { hasLayers: true }), {
    'a.db': null,
    '/var/tmp/b.db': null,
  });
});

test('each of two large trees gets a part of the scan', async () => {
  const script = 'for d in a b; do (cd work/$d; mkdir $(seq 260)); done';
  assert.deepEqual(await scan({ work: 'a/a.db b/b.db' }, {}, script), { 'a/a.db': 'a', 'b/b.db': 'b' });
});
