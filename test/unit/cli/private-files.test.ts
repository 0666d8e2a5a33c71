/** What reaches the cluster, or the builder of an image, from a directory, an archive and a project. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { filterArchive } from '../../../cli/deploy/source-archive.ts';
import { packDirectory } from '../../../node/code/bundle/pack.ts';
import { storedZip } from '../../support/builders/archives.ts';
import { type FileContents, scratch } from '../../support/builders/directories.ts';
import { bundledFiles, contentsOf } from './projects/on-disk.ts';
import { serverless } from './projects/read.ts';
import { runCommand } from './run-command.ts';

const KEY = '-----BEGIN OPENSSH PRIVATE KEY-----\n';
const CERTIFICATE = '-----BEGIN CERTIFICATE-----\n';
const DATABASE = 'SQLite format 3\0';
const APP = { 'app.py': 'code' };
const LOCAL = {
  '.env': 'A=1',
  '.git/config': 'x',
  'venv/pyvenv.cfg': 'x',
  notes: 'x',
  '.fschedignore': '/notes',
};
const IGNORED = { '.gitignore': '*.env', 'prod.env': 'A=1' };

/** Returns why `directory` among these files is not packed, or null. */
async function refusalOf(files: FileContents, directory = '.'): Promise<string | null> {
  using root = scratch({ [`${directory}/app.py`]: '', ...files });
  using output = scratch();
  const packed = await packDirectory(root.at(directory), output.at('app.tar.gz'));
  return packed.ok ? null : packed.error;
}

test('a file that looks private stops the packing, but only if Git ignores it', async () => {
  for (const [path, text] of Object.entries({
    'prod.env': 'A=1',
    'config/.env-live': 'A=1',
    '.dev.vars': 'A=1',
    'env.json': '{}',
    'dist/prod.env': 'A=1',
    'tls/server.pem': CERTIFICATE + KEY,
    'dist/server.key': KEY,
    'config/master.key': '0123abcd',
    id_ed25519: KEY,
    'client.p12': 'x',
    'shop-4f2a.json': '{"type": "service_account", "private_key": "x"}',
    'credentials.json': '{}',
    'config/secrets.yml': 'a: 1',
    'secrets/stripe': 'x',
    'db-password.txt': 'x',
    '.npmrc': '//registry.test/:_authToken=abc',
    '.netrc': 'x',
    'terraform.tfstate': '{}',
    'db.sqlite3': DATABASE,
    'db.sqlite3-wal': 'x',
    'db.sqlite3-shm': 'x',
    'shop.db-journal': 'x',
    '.env~': 'A=1',
    'id_rsa.bak': KEY,
    'conf/db-password.txt.orig': 'x',
    'shop/local_settings.py': 'SECRET_KEY = "a"',
    'wp-config.php': 'x',
    '.wp-config.php.swp': 'x',
    'shop.sql': 'INSERT INTO users VALUES (1);',
    'backups/monday.sql.gz': 'x',
    'shop.dump': 'x',
  })) {
    assert.equal(await refusalOf({ [path]: text }), null, path);
    const refusal = await refusalOf({ [path]: text, '.gitignore': basename(path) });
    assert.ok(refusal?.includes(`!/${path}`), `${path}: ${refusal}`);
  }
});

test('ignored build output, packages, certificates and samples are packed', async () => {
  const files = {
    '.gitignore': '*\n!app.py',
    'dist/index.js': 'x',
    'dist/env.js': 'x',
    'dist/tokens.json': '{}',
    'dist/search.db': DATABASE,
    'dist/migrations/001.sql': 'INSERT INTO plans VALUES (1);',
    'out/reset-password.txt': 'x',
    'lib/migrations/001.sql': 'CREATE TABLE users (id int);',
    'bin/token-service': '\x7fELF\0',
    'bin/secrets': '\x7fELF\0',
    '.mypy_cache/cache.db': DATABASE,
    'node_modules/a/test/key.pem': KEY,
    'vendor/a/prod.env': 'A=1',
    'package/certifi/cacert.pem': CERTIFICATE,
    'package/azure/secrets/client.py': 'x',
    'package/tornado/test/test.key': KEY,
    'package/tornado-6.5.dist-info/RECORD': 'tornado/test/test.key,sha256=x,1\r\n',
    'model/tokenizer.json': '{}',
    'public.key': '-----BEGIN PUBLIC KEY-----',
    'example.env': 'A=',
    'empty.env': '',
    'Thumbs.db': 'x',
    'app.py~': 'x',
    'wp-config-sample.php': 'x',
    '.npmrc': `//registry.test/:_authToken=\${TOKEN}`,
  };
  assert.equal(await refusalOf(files), null);
  assert.match((await refusalOf({ ...files, 'package/own.key': KEY })) ?? '', /package\/own\.key/);
});

test("the rules are Git's: nested, above the directory, and in the repository's own list", async () => {
  const secret = { 'apps/web/conf/prod.env': 'A=1' };
  const isRefused = async (files: FileContents) =>
    (await refusalOf({ ...secret, ...files }, 'apps/web')) !== null;
  const repository = { '.git/HEAD': '' };
  assert.equal(await isRefused({ 'apps/web/conf/.gitignore': '/prod.env' }), true);
  assert.equal(await isRefused({ ...repository, '.gitignore': '/apps/web/conf/' }), true);
  assert.equal(await isRefused({ ...repository, '.gitignore': 'apps/' }), true);
  assert.equal(await isRefused({ '.git/info/exclude': '*.env' }), true);
  const worktree = { '.git': 'gitdir: main/worktrees/a\n', 'main/worktrees/a/commondir': '../..\n' };
  assert.equal(await isRefused({ ...worktree, 'main/info/exclude': '*.env' }), true);
  assert.equal(
    await isRefused({ ...repository, '.gitignore': '*.env', 'apps/.gitignore': '!prod.env' }),
    false,
  );
  assert.equal(await isRefused({ '.gitignore': '*.env' }), false, 'outside a repository');
  assert.equal(await isRefused({ ...repository, '.gitignore': '*.env', 'apps/.git/HEAD': '' }), false);
});

test('one refusal names all files, and either line of its advice ends it', async () => {
  assert.match((await refusalOf({ ...IGNORED, 'live.env': 'A=1' })) ?? '', /live\.env, prod\.env/);
  for (const line of ['/prod.env', '!/prod.env'])
    assert.equal(await refusalOf({ ...IGNORED, '.fschedignore': line }), null);
});

const PACKERS: Record<string, (files: Record<string, string>) => Buffer> = {
  'app.zip': storedZip,
  ...Object.fromEntries(
    Object.entries({ 'app.tar': '-c', 'app.tgz': '-cz', 'app.TAR.GZ': '-cz' }).map(([name, flags]) => [
      name,
      (files: FileContents) => {
        using source = scratch(files);
        return execFileSync('tar', [flags, '-C', source.path, '.']);
      },
    ]),
  ),
};
const inFolder = (files: Record<string, string>) =>
  Object.fromEntries(Object.entries(files).map(([path, text]) => [`top/${path}`, text]));

for (const [name, pack] of Object.entries(PACKERS))
  test(`${name} has the exclusions of a directory, and otherwise stays as it is`, async () => {
    const uploaded = async (files: Record<string, string>) => {
      using root = scratch({ [name]: pack(files) });
      const { file } = await filterArchive(root.at(name), root.at('scratch'));
      return file === root.at(name) ? 'itself' : [basename(file), ...Object.keys(contentsOf(file)).sort()];
    };
    assert.deepEqual(await uploaded({ ...APP, ...LOCAL }), ['app.tar.gz', '.fschedignore', 'app.py']);
    assert.deepEqual(await uploaded(inFolder({ ...APP, ...LOCAL })), [
      'app.tar.gz',
      'top/.fschedignore',
      'top/app.py',
    ]);
    for (const files of [APP, { ...APP, '.gitignore': 'dist' }, { '.env': '', '.fschedignore': '!.env' }])
      assert.equal(await uploaded(files), 'itself');
    for (const files of [IGNORED, inFolder(IGNORED), { '.git/info/exclude': '*.env', 'prod.env': 'A=1' }])
      await assert.rejects(uploaded(files), { exitCode: 2, message: new RegExp(`${name}: .*prod\\.env`) });
  });

test('the advice for an archive with an enclosing folder works as written', async () => {
  const filter = async (files: Record<string, string>) => {
    using root = scratch({ 'app.zip': storedZip(files) });
    return (await filterArchive(root.at('app.zip'), root.at('scratch'))).warnings;
  };
  const files = inFolder(inFolder({ ...APP, '.gitignore': '*.env', 'conf/prod.env': 'A=1' }));
  await assert.rejects(filter(files), {
    message: /such as \/conf\/prod\.env to top\/top\/\.fschedignore, or !\/conf\/prod\.env to/,
  });
  const [warning = ''] = await filter({ ...files, 'top/top/.fschedignore': '/conf/prod.env' });
  assert.match(warning, /such as !\/conf\/prod\.env to its top\/top\/\.fschedignore/);
  assert.deepEqual(await filter({ ...files, 'top/top/.fschedignore': '!/conf/prod.env' }), []);
});

test('a filtered archive retains links, modes and times, and gives the same bytes again', async () => {
  using root = scratch({ 'app/run': 'x', 'app/.env': 'A=1' });
  chmodSync(root.at('app/run'), 0o755);
  symlinkSync('run', root.at('app/link'));
  execFileSync('tar', ['-cf', root.at('app.tar'), '--mtime=2020-02-02 UTC', '-C', root.at('app'), '.']);
  const first = await filterArchive(root.at('app.tar'), root.at('first'));
  const second = await filterArchive(root.at('app.tar'), root.at('second'));
  assert.deepEqual(readFileSync(first.file), readFileSync(second.file));
  execFileSync('tar', ['-xf', first.file, '-C', root.path]);
  const { mode, mtime } = statSync(root.at('link'));
  assert.equal(mode & 0o100, 0o100);
  assert.deepEqual(mtime, new Date('2020-02-02'));
});

test('a jar and a wheel are not source archives, and an unreadable archive is not uploaded', async () => {
  const zip = storedZip({ '.env': 'A=1' });
  using root = scratch({ 'app.jar': zip, 'app.whl': zip, 'cut.zip': zip.subarray(0, 40) });
  for (const name of ['app.jar', 'app.whl'])
    assert.equal((await filterArchive(root.at(name), root.at('scratch'))).file, root.at(name));
  await assert.rejects(filterArchive(root.at('cut.zip'), root.at('scratch')), { exitCode: 2 });
});

test("a project's directories and archives follow the same rules", async () => {
  const packed = (settings: object, files: FileContents, rest = '') =>
    bundledFiles({
      'serverless.yml': serverless(
        rest ? ['layers: [{Ref: LLambdaLayer}]'] : [],
        [],
        `package: ${JSON.stringify(settings)}\n${rest}`,
      ),
      ...files,
    });
  for (const patterns of [[], ['../missing'], ['**']])
    await assert.rejects(packed({ patterns }, { ...APP, ...IGNORED }), /prod\.env/);
  assert.ok(
    (await packed({ patterns: ['**', '.env'] }, { '.gitignore': '.env', '.env': 'A=1' })).includes('.env'),
  );
  assert.ok((await packed({ patterns: ['prod.env'] }, IGNORED)).includes('prod.env'));
  const zip = storedZip({ ...APP, '.env': 'A=1' });
  assert.deepEqual(await packed({ artifact: 'a.zip' }, { 'a.zip': zip }), ['app.py']);
  assert.deepEqual(
    await packed({ artifact: 'a.zip' }, { 'a.zip': zip }, 'layers: {l: {package: {artifact: a.zip}}}'),
    ['.fsched-layers/app.py', 'app.py'],
  );
});

/** Lists the files of its context, which is its last argument. */
const BUILDER = `#!/bin/sh
for last; do :; done
case $1 in save) echo image > image.tar ;; build) cd "$last" && /usr/bin/find . -type f > "$LOG" ;; esac`;

/** Returns the files that the builder gets. */
async function deploy(
  t: TestContext,
  files: FileContents,
  flags = '--dockerfile Dockerfile',
): Promise<string[]> {
  using root = scratch({ Dockerfile: '', ...files });
  using tools = scratch({ docker: BUILDER, log: '' });
  chmodSync(tools.at('docker'), 0o755);
  await runCommand(
    t,
    (program) => {
      Object.assign(process.env, { PATH: tools.path, LOG: tools.at('log') });
      registerDeploy(program);
    },
    `deploy ${root.path} --name app --json ${flags}`.trim(),
    {
      'POST /files': [200, { sha256: 'a'.repeat(64) }],
      'POST /deployments/plan': [200, { name: 'app', replaces: null, dropped: [], warnings: [] }],
      'POST /functions': [201, { name: 'app', version: 1, warnings: [] }],
    },
  );
  return (readFileSync(tools.at('log'), 'utf8').match(/(?<=^\.\/).*/gm) ?? []).toSorted();
}

test("a Dockerfile's context follows the same rules, after those of .dockerignore", async (t) => {
  assert.deepEqual(await deploy(t, { ...APP, ...LOCAL }), ['.fschedignore', 'Dockerfile', 'app.py']);
  await assert.rejects(deploy(t, IGNORED), { exitCode: 2, message: /prod\.env/ });
  assert.ok((await deploy(t, { ...IGNORED, '.dockerignore': '*.env' })).includes('Dockerfile'));
  assert.ok((await deploy(t, { '.git/HEAD': '', '.fschedignore': '!.git' })).includes('.git/HEAD'));
  const excepted = { '.dockerignore': '*\n!src/keep', 'src/keep/a': '', 'src/keep/.env': '', 'src/b': '' };
  assert.deepEqual(await deploy(t, { ...excepted, '.fschedignore': '.dockerignore' }), [
    '.dockerignore',
    'src/keep/a',
  ]);
});

test('a private file that only .dockerignore lists stops a deploy from source', async (t) => {
  const files = { '.dockerignore': 'conf', 'conf/prod.env': 'A=1', 'conf/a': '' };
  await assert.rejects(deploy(t, files, ''), { exitCode: 2, message: /conf\/prod\.env/ });
  await assert.doesNotReject(deploy(t, { ...files, '.fschedignore': '!/conf/prod.env' }, ''));
});
