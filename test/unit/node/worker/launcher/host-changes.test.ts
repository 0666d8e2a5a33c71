/** Tests sandboxes while the host's files are replaced by rename, as package managers and useradd(8) do it. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { describe, test } from 'node:test';
import { Sandbox } from '../../../../../node/worker/isolation/sandbox.ts';
import type { View } from '../../../../../node/worker/launcher/frames.ts';
import { LauncherClient, type NativeProgram } from '../../../../../node/worker/launcher/launcher-client.ts';
import { describeStartFailure } from '../../../../../node/worker/launcher/start-failure.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { IS_EMULATED, LAUNCHER_PATH, scriptOf } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { HAS_NAMESPACES, NEEDS_ROOT } from '../isolation/machine.ts';
import { MINIMAL_SPEC } from './spec.ts';

function replace(path: string, text: string): void {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}

async function outputOf(program: NativeProgram): Promise<string> {
  const begun = await program.begun;
  if (!begun.ok) assert.fail(describeStartFailure(begun.error));
  await program.ended;
  return Buffer.from(program.stdout.from(0)).toString();
}

/** Creates a launcher and a sandbox. With `hasOwnEtc`, the launcher sees the directory `at('etc')` as /etc. */
function createHost({ privileged = true, hasOwnEtc = false } = {}) {
  const stack = new AsyncDisposableStack();
  const { at } = stack.use(scratch());
  for (const name of ['etc', 'work', 'work/run']) mkdirSync(at(name));
  const path = hasOwnEtc
    ? scriptOf(`exec unshare --mount sh -c 'mount -n --bind "${at('etc')}" /etc && exec "${LAUNCHER_PATH}"'`)
    : LAUNCHER_PATH;
  const launcher = stack.use(new LauncherClient(path, silentLogger));
  const sandbox = new Sandbox({
    network: false,
    filter: null,
    privileged,
    dropCapabilities: false,
    searchPath: '',
    hidden: [],
    root: at('work'),
  });
  return {
    at,
    view: (access: Parameters<Sandbox['view']>[2] = {}) => sandbox.view(at('work/run'), '/bin/sh', access),
    async start(view: View, script: string, isHeld = false): Promise<NativeProgram> {
      const started = await launcher.start({
        ...MINIMAL_SPEC,
        words: ['/bin/sh', '-c', script],
        view,
        isHeld,
      });
      assert.ok(started.ok);
      return started.value;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

const skip = (IS_EMULATED || !HAS_NAMESPACES) && 'the launcher cannot build a sandbox here';
const privileged = NEEDS_ROOT === false;

describe('changes to the files of the host', { skip }, () => {
  test('a failed sandbox start names the missing mount source or mount point', async () => {
    await using host = createHost({ privileged });
    const { shared, own } = host.view();
    for (const [path, words] of [
      ['/no/such/source', ['--ro-bind', '/no/such/source', '/run/secrets']],
      ['/no/such/target', ['--ro-bind', '/usr', '/no/such/target']],
      ['/no/such/tmpfs', ['--tmpfs', '/no/such/tmpfs']],
    ] as const) {
      const begun = await (await host.start({ shared, own: [...own, ...words] }, ':')).begun;
      const error = { step: 'view', errno: constants.errno.ENOENT, path } as const;
      assert.deepEqual(begun, { ok: false, error });
      assert.ok(describeStartFailure(error).includes(path));
    }
  });

  test("programs have their own passwd file both before and after the host's passwd file is replaced", {
    skip: NEEDS_ROOT,
  }, async () => {
    await using host = createHost({ hasOwnEtc: true });
    replace(host.at('etc/passwd'), 'old');
    replace(host.at('passwd'), 'own');
    const view = host.view({ replaced: { '/etc/passwd': host.at('passwd') } });
    const earlier = await host.start(view, 'cat /etc/passwd', true);
    await earlier.ready;
    replace(host.at('etc/passwd'), 'new');
    assert.equal(await outputOf(await host.start(view, 'cat /etc/passwd')), 'own');
    earlier.go();
    assert.equal(await outputOf(earlier), 'own');
  });

  test('the next sandbox sees a host file that was replaced and a host directory that was reinstalled', async () => {
    await using host = createHost({ privileged });
    const view = host.view({ readOnly: [host.at('file'), host.at('modules')] });
    const script = `cat ${host.at('file')} ${host.at('modules/a')}`;
    for (const version of ['1', '2']) {
      replace(host.at('file'), version);
      rmSync(host.at('modules'), { recursive: true, force: true });
      mkdirSync(host.at('modules'));
      replace(host.at('modules/a'), version);
      assert.equal(await outputOf(await host.start(view, script)), version + version);
    }
  });

  test('a mount source may be replaced or removed while the sandbox is being built', async () => {
    await using host = createHost({ privileged });
    for (const name of ['replaced', 'removed']) replace(host.at(name), 'old');
    symlinkSync(host.at('replaced'), host.at('link'));
    // The launcher opens each mount point, so a FIFO blocks the launcher until this test opens the FIFO too.
    const gates = [host.at('etc/first'), host.at('etc/second')] as const;
    execFileSync('mkfifo', gates);
    const { shared } = host.view();
    const mounts = [
      ...['--bind', host.at('etc'), '/gates'],
      ...['first', 'second'].flatMap((name) => ['--ro-bind', '/dev/null', `/gates/${name}`]),
      ...['link', 'removed'].flatMap((name) => ['--ro-bind-try', host.at(name), `/shown/${name}`]),
    ];
    const own = shared.toSpliced(shared.indexOf('--remount-ro'), 0, ...mounts);
    const script = 'echo changed > /shown/link; ls /shown; cat /shown/link';
    const program = await host.start({ shared: [], own }, script);
    await writeFile(gates[0], '');
    replace(host.at('replaced'), 'new');
    rmSync(host.at('removed'));
    await writeFile(gates[1], '');
    assert.equal(await outputOf(program), 'link\nnew');
  });
});
