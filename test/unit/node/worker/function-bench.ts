/** A worker with real processes, a blob store and a bundle cache. */

import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { mkdtemp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { systemClock, systemRandom } from '../../../../node/base/os/adapters.ts';
import { USUAL_PATH } from '../../../../node/base/os/search-path.ts';
import { BlobStore } from '../../../../node/cluster/store/blobs/blob-store.ts';
import { packDirectory } from '../../../../node/code/bundle/pack.ts';
import { FIXED_DEFAULTS } from '../../../../node/daemon/config/config.ts';
import { FunctionSupport } from '../../../../node/daemon/function-support.ts';
import { REAL_SYSTEM } from '../../../../node/daemon/system.ts';
import type { IsolationOptions } from '../../../../node/worker/isolation/types.ts';
import type { FunctionServices } from '../../../../node/worker/workspace/step.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import type { BlobRef } from '../../../../protocols/schema/files.ts';
import { writeFiles } from '../../../support/builders/directories.ts';
import { permitFor } from '../../../support/builders/permits.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { NEEDS_ROOT, rangeOf } from './isolation/machine.ts';
import { LaunchBench, type LaunchBenchOptions } from './launch-bench.ts';

type Files = Readonly<Record<string, string | Uint8Array>>;

/** The default isolation of a node. */
export const sandboxed = (): Partial<IsolationOptions> => ({
  sandbox: 'on',
  runAs: NEEDS_ROOT ? null : rangeOf(8),
});

export async function functionBench(
  options: LaunchBenchOptions = {},
  overrides: Partial<FunctionServices> = {},
) {
  const { searchPath = USUAL_PATH } = options;
  const ports = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const stack = new AsyncDisposableStack();
  const functions = (): FunctionServices => ({ ...support.services, ...overrides });
  const bench = stack.use(await LaunchBench.create({ ...options, searchPath, functions }));
  const blobs = stack.use(new BlobStore({ directory: join(bench.directory, 'blobs') }, ports));
  await blobs.start();
  const support: FunctionSupport = new FunctionSupport(
    {
      ...FIXED_DEFAULTS,
      dataDir: await mkdtemp(join(bench.directory, 'data-')),
      searchPath,
      // Only the default Python is used, so the other versions of pyenv need not be probed.
      environment: { ...process.env, PYENV_ROOT: bench.directory },
    },
    {
      ...ports,
      system: REAL_SYSTEM,
      blobs,
      ensureBlob: (sha256) => blobs.has(sha256),
      shortage: () => null,
      permitFor,
      onOutput: () => undefined,
      guardLoopback: () => () => {},
    },
  );
  await stack.use(support).start(bench.executor.openRoot);

  async function store(content: string | Readable): Promise<BlobRef> {
    const stored = await blobs.ingest(
      typeof content === 'string' ? Readable.from([Buffer.from(content)]) : content,
      FIXED_DEFAULTS.maxFileBytes,
    );
    assert.ok(stored.ok);
    return stored.value;
  }

  async function pack(files: Files): Promise<BlobRef> {
    const directory = await mkdtemp(join(bench.directory, 'source-'));
    writeFiles(directory, files);
    assert.ok((await packDirectory(directory, `${directory}.tar.gz`)).ok);
    return store(createReadStream(`${directory}.tar.gz`));
  }

  /** The dispatch of a deployed shell script. The first file is its entry. */
  async function deploy(files: Files): Promise<Partial<Dispatch>> {
    const [entry = ''] = Object.keys(files);
    const { sha256 } = await pack(files);
    return {
      sha256,
      fileName: 'code.tar.gz',
      entry,
      command: 'sh',
      deployment: { handler: null, dependencies: null },
    };
  }

  return {
    bench,
    store,
    pack,
    deploy,
    platforms: support.offers.platforms,
    read: ({ sha256 }: BlobRef): Promise<string> => readFile(blobs.path(sha256) ?? '', 'utf8'),
    sh: (script: string, changes: Partial<Dispatch> = {}) => bench.run(script, { command: 'sh', ...changes }),
    run: (changes: Partial<Dispatch>) => bench.run('', changes),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
