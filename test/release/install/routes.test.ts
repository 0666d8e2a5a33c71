/**
 * Installs the working tree into a temporary prefix by each installation method. This uses the machine's npm registry.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  cpSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { VERSION } from '../../../node/base/lib/version.ts';
import { NPM_RELEASES, pathWithNpm } from '../../support/npm-releases.ts';
import { ROOT } from '../compat/checkout.ts';
import { run, runMainJob } from './main-job.ts';

const scratch = mkdtempSync(join(tmpdir(), 'fsched-install-'));
// Programs run as other users, who need to reach the installed files.
chmodSync(scratch, 0o755);
const tarball = join(scratch, `fsched-${VERSION}.tgz`);
const repository = join(scratch, 'repository');
const INSTALL = ['npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', '--omit=dev'];

function makeProject(name: string): string {
  const project = join(scratch, name);
  mkdirSync(join(project, 'node_modules'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{"private":true,"type":"module"}');
  return project;
}

/**
 * Links the package into a project as `npm link` does, because Node does not resolve imports from system-wide
 * installations.
 */
const link = (installed: string, project: string): void =>
  symlinkSync(installed, join(project, 'node_modules/fsched'));

async function commitWorkingTree(): Promise<void> {
  const files = await run(ROOT, ['git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard']);
  for (const file of files.split('\0'))
    if (file !== '' && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(repository, file));
  // The optional tfjs-node would download its native library from outside the registry.
  const native = { name: 'native-tensorflow', version: '0.0.0', optionalDependencies: {} };
  writeFileSync(join(repository, 'packaging/native-tensorflow/package.json'), JSON.stringify(native));
  await run(repository, [...INSTALL, '--package-lock-only', '--ignore-scripts']);
  const git = [
    'git',
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@localhost',
    '-c',
    'commit.gpgsign=false',
  ];
  for (const words of [['init'], ['add', '.'], ['commit', '-qm', 'Test']])
    await run(repository, [...git, ...words]);
}

const commandIn = (page: string, pattern: RegExp): string =>
  pattern.exec(readFileSync(join(ROOT, 'docs', page), 'utf8'))?.[1] ??
  assert.fail(`${page} lacks ${pattern}`);

const TYPED_CLIENT = `import { createFschedClient } from 'fsched/client';
const client = createFschedClient({ url: '' });
export const total: number | undefined = (await client.GET('/tasks')).data?.total;
// @ts-expect-error: unresolved types would accept any route
await client.GET('/no-such-route');
`;

describe('install routes', { concurrency: 2 }, () => {
  before(() =>
    Promise.all([
      run(ROOT, ['npm', 'pack', '--ignore-scripts', '--pack-destination', scratch]),
      commitWorkingTree(),
    ]),
  );
  after(() => rmSync(scratch, { recursive: true, force: true }));

  for (const [name, source] of Object.entries({ git: `git+file://${repository}`, tarball })) {
    test(`fsched installs from ${name} as a dependency`, async () => {
      const project = makeProject(name);
      await run(project, [...INSTALL, source]);
      const [mebibytes] = (await run(project, ['du', '-sm', 'node_modules'])).split('\t');
      assert.ok(Number(mebibytes) <= 300, `it takes ${mebibytes} MiB`);
      await runMainJob([join(project, 'node_modules/.bin/fsched')], project);
      writeFileSync(join(project, 'typed.ts'), TYPED_CLIENT);
      const tsc = [process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc')];
      await run(project, [
        ...tsc,
        '--noEmit',
        '--strict',
        '--skipLibCheck',
        '--module',
        'nodenext',
        'typed.ts',
      ]);
    });

    test(`fsched installs from ${name} with --global`, async () => {
      const project = makeProject(`${name}-global`);
      const prefix = join(project, 'prefix');
      const scripts = name === 'tarball' ? ['--ignore-scripts'] : [];
      await run(project, [...INSTALL, '--global', '--prefix', prefix, ...scripts, source]);
      link(join(prefix, 'lib/node_modules/fsched'), project);
      await runMainJob([join(prefix, 'bin/fsched')], project);
    });
  }

  for (const version of NPM_RELEASES)
    test(`the manual's commands install with npm ${version}`, async (t) => {
      const project = makeProject(`with-npm-${version}`);
      const PATH = await pathWithNpm(version, project);
      const server = createServer((_, response) => createReadStream(tarball).pipe(response));
      await once(server.listen(0, '127.0.0.1'), 'listening');
      t.after(() => void server.close());
      const PACKAGE = `http://127.0.0.1:${(server.address() as AddressInfo).port}/fsched.tgz`;
      const commands = [
        commandIn('deploy/ci.md', /run: (npm install .*)/),
        commandIn('start/installation.md', /`(npm install [^`]*\.tgz)`/).replace(/\S+$/, tarball),
        // The other tests cover Git with the machine's npm. This route takes minutes, so only the newest repeats it.
        ...(version === NPM_RELEASES.at(-1)
          ? [
              commandIn('start/installation.md', /`(npm install [^`]*URL)`/).replace(
                'URL',
                `file://${repository}`,
              ),
            ]
          : []),
      ];
      for (const [index, command] of commands.entries()) {
        const prefix = join(project, `prefix-${index}`);
        const variables = { PATH, PACKAGE, npm_config_prefix: prefix, npm_config_prefer_offline: 'true' };
        await run(project, ['sh', '-c', command], variables);
        // The machine's Node may be too old, and then the installed one has to work.
        assert.equal(await run(project, [join(prefix, 'bin/fsched'), '--version']), VERSION, command);
      }
    });

  const skip = spawnSync('dpkg-deb', ['--version']).status !== 0 && 'needs dpkg-deb';
  test('fsched installs from the Debian package', { skip }, async () => {
    const project = makeProject('debian');
    await run(ROOT, ['node', 'packaging/debian.mjs', project], { DPKG_DEB_COMPRESSOR_LEVEL: '0' });
    const archive = readdirSync(project).find((name) => name.endsWith('.deb')) ?? '';
    await run(project, ['dpkg-deb', '--extract', archive, 'root']);
    const usr = join(project, 'root/usr');
    assert.match(readFileSync(join(usr, 'lib/systemd/system/fsched.service'), 'utf8'), /usr\/bin\/fsched/);
    const program = join(usr, 'bin/fsched');
    writeFileSync(program, readFileSync(program, 'utf8').replaceAll('/usr/lib/', `${usr}/lib/`));
    link(join(usr, 'lib/fsched'), project);
    await runMainJob([program], project);
  });

  test('fsched installs with install.sh', async () => {
    const project = makeProject('script');
    const prefix = join(project, 'prefix');
    // With Node 26 on PATH, the script downloads nothing.
    const PATH = `${dirname(process.execPath)}:${process.env.PATH}`;
    await run(project, ['sh', join(ROOT, 'packaging/install.sh'), '--prefix', prefix, tarball], { PATH });
    link(join(prefix, 'lib/fsched'), project);
    await runMainJob([join(prefix, 'bin/fsched')], project);
  });

  test('the npm prepare script neither installs nor builds in a clone', async () => {
    await run(repository, ['npm', 'run', 'prepare']);
    assert.deepEqual(
      ['dist', 'node_modules'].filter((name) => existsSync(join(repository, name))),
      [],
    );
  });
});
