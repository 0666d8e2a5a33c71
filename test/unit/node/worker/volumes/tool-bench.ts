/** Real volumes, and the real tools in their sandbox. Root gets disk images, and other users get directories. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { removeTree } from '../../../../../node/base/os/remove-tree.ts';
import { USUAL_PATH } from '../../../../../node/base/os/search-path.ts';
import { discoverTopology } from '../../../../../node/llc/topology.ts';
import { ProcessExecutor } from '../../../../../node/worker/exec/process-executor.ts';
import { assemble } from '../../../../../node/worker/isolation/seccomp/bpf.ts';
import { PLAIN, UNLIMITED } from '../../../../../node/worker/isolation/types.ts';
import { LauncherClient } from '../../../../../node/worker/launcher/launcher-client.ts';
import { DiskImage } from '../../../../../node/worker/volumes/disk-image.ts';
import { type RunTool, sandboxedTools } from '../../../../../node/worker/volumes/tools.ts';
import { VolumeStore } from '../../../../../node/worker/volumes/volume-store.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { LAUNCHER_PATH, scriptOf } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { sandboxed } from '../function-bench.ts';

/** The calls of x86-64 that take a mode, and its position: chmod, fchmod, fchmodat(2), mkdir(at) and mknod(at). */
const MODE_CALLS = { 90: 1, 91: 1, 268: 2, 452: 2, 83: 1, 258: 2, 133: 1, 259: 2 };

/** A launcher under a filter like that of systemd's RestrictSUIDSGID=yes. */
function restrictedLauncher(): string {
  const filter = assemble([
    { kind: 'load', offset: 0 },
    ...Object.entries(MODE_CALLS).map(
      ([call, at]) => ({ kind: 'equal', value: +call, to: `${at}` }) as const,
    ),
    { kind: 'goto', to: 'allowed' },
    ...[1, 2].flatMap(
      (at) =>
        [
          { kind: 'label', name: `${at}` },
          { kind: 'load', offset: 16 + 8 * at },
          { kind: 'anyBit', value: 0o6000, to: 'refused' },
          { kind: 'goto', to: 'allowed' },
        ] as const,
    ),
    { kind: 'label', name: 'refused' },
    { kind: 'return', value: 0x0005_0001 },
    { kind: 'label', name: 'allowed' },
    { kind: 'return', value: 0x7fff_0000 },
  ]);
  return scriptOf(`exec /usr/bin/python3 -IS -c '
import ctypes, os, struct, sys
code = ctypes.create_string_buffer(bytes.fromhex("${Buffer.from(filter).toString('hex')}"))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == 0 and prctl(22, 2, struct.pack("HP", len(code) // 8, ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])' '${LAUNCHER_PATH}'`);
}

export async function toolBench({ isRestricted = false } = {}) {
  const stack = new AsyncDisposableStack();
  const root = stack.adopt(mkdtempSync(join(tmpdir(), 'fsched-tools-')), removeTree);
  const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const launcher = isRestricted ? restrictedLauncher() : LAUNCHER_PATH;
  const native = stack.use(new LauncherClient(launcher, silentLogger));
  const isolation = { ...PLAIN, ...sandboxed(), limits: { ...UNLIMITED, fileBytes: 2 ** 30 } };
  const executor = new ProcessExecutor(
    { directory: join(root, 'work'), searchPath: USUAL_PATH, isolation },
    { ...ports, launcher: native },
  );
  stack.defer(() => executor.stop());
  await executor.start();
  const store = new VolumeStore({ directory: join(root, 'volumes') }, { ...ports, onRoom: () => undefined });
  stack.defer(() => store.stop());
  const runTool = sandboxedTools({
    ...ports,
    executor,
    topology: await discoverTopology(),
    weightsOf: () => [1],
  });
  const kill = new AbortController().signal;
  const temporary = (): Promise<string> => store.makeTemporary(systemRandom.id());
  const run = (tool: Parameters<RunTool>[0], from: string, to: string, argument = ''): Promise<void> =>
    runTool(tool, { volume: aVolume(), from, to, kill, argument });

  async function volume() {
    const own = aVolume({ id: systemRandom.id() });
    await store.create(own);
    const storage = await store.open(own);
    const directory = storage instanceof DiskImage ? storage.directory : storage.source;
    return {
      source: storage.source,
      directory,
      usage: () => storage.usage(own.sizeBytes),
      [Symbol.asyncDispose]: () => store.remove(own),
    };
  }

  return { executor, run, temporary, volume, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
