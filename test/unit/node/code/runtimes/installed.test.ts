import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RuntimeFinder } from '../../../../../node/code/runtimes/installed.ts';
import { programPath } from '../../../../../node/code/runtimes/programs.ts';
import { directoryWith, writeFiles } from '../../../../support/builders/directories.ts';
import { runtimes } from './harness.ts';

test('a node finds interpreters in PATH and version managers, and a rescan changes no default', async (t) => {
  const HOME = directoryWith(t);
  const write = (path: string, text: string) => writeFiles(HOME, { [path]: text }, 0o755);
  const python = (path: string, version: string) =>
    write(path, `#!/bin/sh\nprintf '%s\\0%s\\0%s\\n' "$0" p ${version}`);
  python('second/python3', '3.11.2');
  python('second/python3.9', '3.9.1');
  python('.local/share/uv/python/cpython-3.13.1-linux-x86_64-gnu/bin/python3', '3.13.1');
  python('.pyenv/versions/3.11.2/bin/python3', '3.11.2');
  write('.pyenv/versions/3.12.0/bin/python3', '#!/bin/sh\nexit 1');
  write('.nvm/versions/node/v22.99.0/bin/node', '#!/bin/sh\necho v22.99.0');
  write('.nvm/versions/node/v16.0.0/bin/node', '#!/bin/sh\necho v16.0.0');
  write('.sdkman/candidates/java/99-tem/bin/java', '');
  write('.sdkman/candidates/java/99-tem/release', 'IMPLEMENTOR="x"\nJAVA_VERSION="99.0.1"\n');
  const finder = new RuntimeFinder({ searchPath: `${HOME}/first:${HOME}/second`, environment: { HOME } });
  const scan = async (runtime: string) =>
    (await finder.scan()).filter((each) => each.runtime === runtime).map(({ version }) => version);

  assert.deepEqual(await scan('python'), ['3.11.2', '3.9.1', '3.13.1']);
  assert.deepEqual(await scan('node'), [process.versions.node, '22.99.0']);
  assert.equal((await scan('java'))[0], '99.0.1');
  python('first/python3', '3.14.0');
  rmSync(join(HOME, 'second/python3.9'));
  assert.deepEqual(await scan('python'), ['3.11.2', '3.13.1', '3.14.0']);
});

test("a sandbox gets the share directory of a conda Python, but never a user's ~/.local/share", (t) => {
  const home = directoryWith(t);
  const exposed = (name: string, ...directories: string[]): string[] => {
    for (const each of ['share/zoneinfo', ...directories])
      mkdirSync(join(home, name, each), { recursive: true });
    const script =
      'import runpy, sys; sys.prefix = sys.base_prefix = sys.argv[1]; runpy.run_path(sys.argv[2])';
    const words = ['-Ic', script, join(home, name), programPath('fsched_probe.py')];
    const fields = execFileSync(runtimes.python?.executable ?? '', words, { encoding: 'utf8' })
      .trim()
      .split('\0');
    return fields.slice(4).map((path) => path.replace(/.*\/share/, 'share'));
  };
  assert.deepEqual(exposed('conda', 'conda-meta'), ['share']);
  assert.deepEqual(exposed('.local', 'conda-meta'), ['share/zoneinfo']);
  assert.deepEqual(exposed('other'), ['share/zoneinfo']);
});
