/** Tests the launcher directly, with real programs. The worker's tests cover its integration. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { chmod, mkdtemp, readFile, stat, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { readProcess } from '../../../../../node/base/os/procfs.ts';
import { parseCpuList } from '../../../../../node/llc/cpu-list.ts';
import type { ProgramSpec } from '../../../../../node/worker/launcher/frames.ts';
import { LauncherClient, type NativeProgram } from '../../../../../node/worker/launcher/launcher-client.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { eventually } from '../../../../support/eventually.ts';
import { IS_EMULATED, LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { HAS_NAMESPACES, NEEDS_ROOT } from '../isolation/machine.ts';
import { MINIMAL_SPEC } from './spec.ts';

const path = LAUNCHER_PATH;

/** Only root can create a mount namespace without a user namespace. */
const OWN_VIEW = NEEDS_ROOT === false ? [] : ['--unshare-user'];
const VIEW_FAULT = HAS_NAMESPACES ? 'view' : 'fork';

async function start(launcher: LauncherClient, changes: Partial<ProgramSpec> = {}): Promise<NativeProgram> {
  const started = await launcher.start({ ...MINIMAL_SPEC, ...changes });
  assert.ok(started.ok);
  return started.value;
}

/** Some tests are skipped because of limitations of the CPU emulator (QEMU). */
const NEEDS_VFORK = IS_EMULATED && 'qemu-user forks for vfork(2), and so goes on before the exec';
const NEEDS_REAPER = IS_EMULATED && 'qemu-user refuses prctl(PR_SET_CHILD_SUBREAPER)';
const NEEDS_OWN_MEMORY = IS_EMULATED && 'the memory of qemu-user counts as that of the program';

const shell = (script: string): Pick<ProgramSpec, 'words'> => ({ words: ['/bin/sh', '-c', script] });
const written = (program: NativeProgram): string => Buffer.from(program.stdout.from(0)).toString();
const isAlive = (pid: number): boolean => readProcess(pid)?.alive === true;

describe('the launcher', () => {
  test('the launcher holds a program before its first instruction until the program is released', async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const program = await start(launcher, { ...shell('echo $$'), isHeld: true });
    const ready = await program.ready;
    assert.ok(ready.ok);
    assert.equal(readProcess(ready.value)?.group, ready.value, 'it already has its own process group');
    program.go();
    assert.deepEqual(await program.begun, { ok: true, value: undefined });
    assert.equal((await program.ended)?.exitStatus, 0);
    assert.equal(written(program), `${ready.value}\n`);
  });

  test('the launcher reports the step at which a program failed to start, even if killed before its exec', {
    skip: NEEDS_VFORK,
  }, async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const held = await start(launcher, { isHeld: true });
    await held.ready;
    held.kill();
    const cases: [NativeProgram, string][] = [
      [held, 'killed'],
      [await start(launcher, { words: ['/no/such/program'] }), 'exec'],
      [await start(launcher, { groupFile: '/no/such/group' }), 'group'],
      [await start(launcher, { cpus: [16_000] }), 'cpus'],
      [await start(launcher, { directory: '/no/such/directory' }), 'user'],
      [
        await start(launcher, {
          view: { shared: [], own: [...OWN_VIEW, '--ro-bind', '/no/such/place', '/place'] },
        }),
        VIEW_FAULT,
      ],
    ];
    for (const [program, step] of cases) {
      const begun = await program.begun;
      assert.equal(begun.ok ? 'begun' : begun.error.step, step);
    }
  });

  test('the launcher applies CPU affinity and resource limits, and leaks no descriptors or privileges', async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const script = 'ulimit -n; grep -E "^(Cpus_allowed_list|NoNewPrivs)" /proc/self/status; ls /proc/self/fd';
    const status = await readFile('/proc/self/status', 'latin1');
    const [cpu = 0] = parseCpuList(/^Cpus_allowed_list:\s*(.*)$/m.exec(status)?.[1] ?? '');
    const own = { cpus: [cpu], limits: new Map([['nofile', 77]]) };
    const program = await start(launcher, { ...shell(script), ...own });
    await program.ended;
    // The last descriptor is the one with which `ls` reads the directory.
    assert.equal(written(program), `77\nNoNewPrivs:\t1\nCpus_allowed_list:\t${cpu}\n0\n1\n2\n3\n`);
  });

  test("the launcher reports only the program's own resource usage", { skip: NEEDS_OWN_MEMORY }, async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const program = await start(launcher, {
      ...shell('read go; i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done'),
    });
    const ending = await program.ended;
    assert.ok(ending);
    const { executionTimeNs } = ending;
    const { userNs, systemNs, minorFaults, peakMemoryBytes } = ending.usage;
    assert.ok(userNs > 1e6 && userNs + systemNs <= executionTimeNs * 1.1, JSON.stringify(ending));
    assert.ok(minorFaults > 20 && minorFaults < 2000, `${minorFaults}`);
    assert.ok(peakMemoryBytes > 500_000 && peakMemoryBytes < 8_000_000, `${peakMemoryBytes}`);
  });

  test('the launcher kills all descendants of a program, even if detached', {
    skip: NEEDS_REAPER,
  }, async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const script =
      '(setsid setsid sleep 1000 & echo $!) ; (cd /; env -i /bin/sleep 1000 >/dev/null 2>&1 & echo $!)';
    const program = await start(launcher, shell(script));
    assert.equal((await program.ended)?.isContained, true);
    const pids = written(program).trim().split('\n').map(Number);
    assert.equal(pids.length, 2);
    assert.deepEqual(pids.filter(isAlive), []);
  });

  test('the launcher fills the run directory, changes its owner, and removes it if it has few files', async (t) => {
    const root = directoryWith(t);
    await using launcher = new LauncherClient(path, silentLogger);
    const source = join(root, 'source');
    await writeFile(source, 'a'.repeat(100_000));
    const user = process.getuid?.() === 0 ? { uid: 12_346, gid: 12_347 } : null;
    if (user !== null) await chmod(root, 0o711);
    const leave = async (script: string) => {
      const directory = await mkdtemp(join(root, 'run-'));
      const file = { source, name: 'the file' };
      const program = await start(launcher, { ...shell(script), directory, file, user, isRemoved: true });
      return { directory, program, ending: await program.ended };
    };
    const tidy = await leave('stat -c "%u %a %s" . *; touch more');
    const { uid } = user ?? (await stat(root));
    const [own = '', file] = written(tidy.program).split('\n');
    assert.match(own, new RegExp(`^${uid} 700 `));
    assert.equal(file, `${uid} 700 100000`);
    assert.deepEqual([tidy.ending?.isRemoved, existsSync(tidy.directory)], [true, false]);
    const deep = await leave('mkdir -p a/b');
    assert.deepEqual([deep.ending?.isRemoved, existsSync(deep.directory)], [true, false]);
    const many = await leave('for i in $(seq 200); do : >$i; done');
    assert.equal(many.ending?.isRemoved, false);
    const taken = await start(launcher, { directory: root, file: { source, name: 'source' } });
    const begun = await taken.begun;
    assert.deepEqual(begun, {
      ok: false,
      error: { step: 'directory', errno: constants.errno.EEXIST, path: 'source' },
    });
  });

  test('the launcher warms up a program, and counts resource usage only from the request onwards', async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const script =
      'i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done; times; kill -STOP $$; cat <&4; cat; cat /dev/stdin';
    const program = await start(launcher, { ...shell(script), isWarm: true });
    assert.equal(await program.warmed, true);
    const warmUpSeconds = Number(/^0m([\d.]+)s/.exec(written(program))?.[1]);
    program.resume('a question, ', 'what it reads;');
    const ending = await program.ended;
    assert.match(written(program), /s\na question, what it reads;what it reads;$/);
    assert.ok(ending);
    assert.ok(ending.usage.userNs < (warmUpSeconds * 1e9) / 2, JSON.stringify([ending, warmUpSeconds]));
    const unready = await start(launcher, { ...shell('exit 3'), isWarm: true });
    assert.deepEqual([await unready.warmed, (await unready.ended)?.exitStatus], [false, 3]);
    const neverResumed = await start(launcher, { ...shell('kill -STOP $$'), isWarm: true });
    await neverResumed.warmed;
    neverResumed.kill();
    assert.deepEqual(
      [(await neverResumed.ended)?.isContained, (await neverResumed.ended)?.signal],
      [true, 9],
    );
  });

  test('the launcher ignores a SIGTERM sent to the whole service, but programs still receive the signal', async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const program = await start(
      launcher,
      shell('trap "echo told; exit 7" TERM; echo up; while :; do sleep 0.01; done'),
    );
    await eventually('its handler', () => written(program).includes('up'));
    const ready = await program.ready;
    assert.ok(ready.ok);
    const init = readProcess(ready.value)?.parent ?? 0;
    for (const pid of [readProcess(init)?.parent ?? 0, init, ready.value]) process.kill(pid, 'SIGTERM');
    assert.equal((await program.ended)?.exitStatus, 7);
    assert.equal(written(program), 'up\ntold\n');
  });

  test('the launcher kills its programs when the daemon disconnects', { skip: NEEDS_REAPER }, async () => {
    const launcher = new LauncherClient(path, silentLogger);
    const program = await start(launcher, shell('setsid sleep 1000 & echo $!; exec sleep 1000'));
    const pid = Number(await eventually('its pid', () => /^\d+\n/.exec(written(program))?.[0]));
    // This closes the socket, as the daemon's exit would.
    await launcher[Symbol.asyncDispose]();
    assert.equal(isAlive(pid), false);
    assert.equal(await program.ended, null);
  });

  test('a killed launcher is restarted, and its programs die with an unknown outcome', async () => {
    await using launcher = new LauncherClient(path, silentLogger);
    const program = await start(launcher, shell('exec sleep 1000'));
    const ready = await program.ready;
    assert.ok(ready.ok);
    await program.begun;
    const init = readProcess(ready.value)?.parent ?? 0;
    process.kill(readProcess(init)?.parent ?? 0, 'SIGKILL');
    assert.equal(await program.ended, null);
    await eventually('its end', () => !isAlive(ready.value));
    assert.equal((await (await start(launcher)).ended)?.exitStatus, 0);
  });
});
