/** A build installs the same with each major release of npm. Only npm itself comes from a real registry. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runBuildCommand } from '../../node/code/environments/command/build.ts';
import type { BuildJob } from '../../node/code/environments/job.ts';
import { directoryWith, type FileContents } from '../support/builders/directories.ts';
import { NPM_RELEASES, pathWithNpm } from '../support/npm-releases.ts';
import { startRegistry } from '../support/package-registry.ts';
import { committedFiles, deployed, output } from '../support/projects.ts';

const json = JSON.stringify;
const SCRIPTED = { scripts: { postinstall: 'touch compiled' } };

function repositoryOf(t: TestContext): string {
  const cwd = directoryWith(t, { 'package.json': json({ name: 'cloned', version: '1.0.0' }) });
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgsign=false'];
  for (const words of [['init'], ['add', '.'], ['commit', '-m', 'Test']])
    execFileSync('git', [...author, ...words], { cwd, stdio: 'ignore' });
  return `git+file://${cwd}`;
}

/** Runs a build command, and returns its tree. */
async function built(t: TestContext, searchPath: string, files: FileContents, text: string): Promise<string> {
  const npm = join(searchPath.split(':')[0] ?? '', '../npm/bin/npm-cli.js');
  const job: BuildJob = {
    step: { stage: 'build', runtime: 'node', platform: 'node' },
    entry: '',
    codeDirectory: directoryWith(t, files),
    workDirectory: directoryWith(t),
    interpreter: process.execPath,
    searchPath,
    installer: { name: 'npm', words: [process.execPath, npm] },
    relay: null,
  };
  const treeDirectory = directoryWith(t);
  const command = { text, treeDirectory, shell: { variables: {}, readOnly: [] }, variables: {} };
  // The build blocks this process, so its packages must be local.
  await runBuildCommand(job, { variables: {}, files: {} }, command);
  return treeDirectory;
}

for (const version of NPM_RELEASES)
  test(`with npm ${version}`, async (t) => {
    const searchPath = await pathWithNpm(version, directoryWith(t));
    const runtimes = { node: { executable: process.execPath, platform: 'node' } };
    const registry = await startRegistry(t, undefined, { isPublic: true });
    const elsewhere = await startRegistry(t, undefined, { isPublic: true });
    await registry.addTarball('native', '1.0.0', SCRIPTED);
    await elsewhere.addTarball('remote', '1.0.0');
    const installed = async (manifest: object, path: string): Promise<boolean> => {
      const files = {
        '.npmrc': `registry=http://${registry.host}/`,
        'package.json': json(manifest),
        'app.js': '',
      };
      const { environment } = await deployed(t, files, 'app.js', { searchPath, env: {}, runtimes });
      return existsSync(join(environment, 'node_modules', path));
    };

    await t.test('the install scripts of dependencies run', async () =>
      assert.ok(await installed({ dependencies: { native: '1' } }, 'native/compiled')),
    );

    await t.test('a dependency comes from a URL', async () => {
      const remote = `http://${elsewhere.host.replace('127.0.0.1', 'localhost')}/remote/-/remote-1.0.0.tgz`;
      assert.ok(await installed({ dependencies: { remote } }, 'remote/index.js'));
    });

    await t.test("the project's own policy on scripts applies, if npm knows policies", async () => {
      const manifest = { dependencies: { native: '1' }, allowScripts: { native: false } };
      assert.equal(await installed(manifest, 'native/compiled'), version.startsWith('10.'));
    });

    await t.test('a build command installs from Git and a shrinkwrap file, and runs scripts', async () => {
      const source = directoryWith(t, {
        'web/package.json': json({ dependencies: { cloned: repositoryOf(t), local: 'file:local' } }),
        'web/local/package.json': json({ name: 'local', version: '1.0.0', ...SCRIPTED }),
      });
      const lock = ['npm', 'install', '--package-lock-only', '--ignore-scripts', '--allow-git=all'];
      await output(join(source, 'web'), lock, { PATH: searchPath });
      const { 'web/package-lock.json': locked = '', ...files } = committedFiles(source);
      const project = { ...files, 'web/npm-shrinkwrap.json': locked };
      const tree = await built(t, searchPath, project, 'cd web && npm ci');
      assert.ok(existsSync(join(tree, 'web/node_modules/cloned/package.json')));
      assert.ok(existsSync(join(tree, 'web/node_modules/local/compiled')));
    });
  });
