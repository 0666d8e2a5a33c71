/** An image store with a real cache and a mock registry. */

import assert from 'node:assert/strict';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import type { OutsideUse } from '../../../../../node/base/net/outbound-policy.ts';
import { upstreamOf } from '../../../../../node/base/net/upstream-proxy.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { BlobStore } from '../../../../../node/cluster/store/blobs/blob-store.ts';
import { BundleCache } from '../../../../../node/code/bundle/cache.ts';
import { Dialer } from '../../../../../node/code/environments/proxy/dialer.ts';
import { ImageStore } from '../../../../../node/code/images/image-store.ts';
import type { Pull } from '../../../../../node/code/images/layer-sources.ts';
import { connectByProxy } from '../../../../../node/code/images/registry-proxy.ts';
import type { MountPoints } from '../../../../../node/code/images/root.ts';
import { OWN_ARCHITECTURE } from '../../../../../node/code/images/start.ts';
import type { BlobRef } from '../../../../../protocols/schema/files.ts';
import { parseImageReference } from '../../../../../protocols/schema/oci-image.ts';
import type { Outcome } from '../../../../../protocols/schema/outcome.ts';
import type { RegistryCredentials } from '../../../../../protocols/schema/registry-login.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { digestOf, MockRegistry } from '../../../../support/oci-images.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const { signal } = new AbortController();

export function value<T>(outcome: Outcome<T, unknown>): T {
  assert.ok(outcome.ok, JSON.stringify(outcome));
  return outcome.value;
}

export function failure<E>(outcome: Outcome<unknown, E>): E {
  assert.ok(!outcome.ok, 'it succeeded');
  return outcome.error;
}

/** Returns the files and symbolic links in an image root, by path. */
export function contentOf(root: string, directory = root): Record<string, string> {
  const parts = readdirSync(directory, { withFileTypes: true }).map((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return contentOf(root, path);
    return {
      [relative(root, path)]: entry.isSymbolicLink()
        ? `-> ${readlinkSync(path)}`
        : readFileSync(path, 'utf8'),
    };
  });
  return Object.assign({}, ...parts);
}

interface BenchOptions {
  readonly maxBytes?: number;
  readonly mountPoints?: MountPoints;
  /** Registries to allow in addition to the mock. */
  readonly registries?: readonly string[];
  /** The daemon's proxy variables. */
  readonly env?: NodeJS.ProcessEnv;
}

export async function storeFixture({
  maxBytes = 2 ** 26,
  mountPoints,
  registries = [],
  env = {},
}: BenchOptions = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'fsched-images-'));
  const registry = await MockRegistry.start();
  const disk = { shortage: null as string | null };
  /** The delays that the store has waited for. They pass at once. */
  const waits: number[] = [];
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => waits.reduce((sum, each) => sum + each, 0),
    after(delayMs, task) {
      waits.push(delayMs);
      return systemClock.after(0, task);
    },
  };
  const blobs = new BlobStore(
    { directory },
    { clock: systemClock, random: systemRandom, logger: silentLogger, shortage: () => disk.shortage },
  );
  const blobPath = async (sha256: string) =>
    existsSync(join(directory, sha256)) ? join(directory, sha256) : null;
  const routes = { registries: [registry.host, ...registries], upstream: upstreamOf(env) };
  // Behind the proxy, only names that start with "inside" resolve.
  const lookup = async (host: string) =>
    host.startsWith('inside') ? [{ address: '127.0.0.1', family: 4 }] : assert.fail('no such name');
  /** The uses for which a permit has been requested. */
  const uses: OutsideUse[] = [];
  const networkFor = (use: OutsideUse) => ({
    async permit() {
      uses.push(use);
      return aPermit({ purpose: 'pull', registries: routes.registries });
    },
    connectByProxy: connectByProxy(
      routes.upstream,
      () => new Dialer(routes, { permit: async () => aPermit({ purpose: 'build' }), lookup }),
    ),
  });
  async function open() {
    const ports = { blobPath, clock, logger: silentLogger, shortage: () => disk.shortage };
    const cache = new BundleCache({ directory: join(directory, 'cache'), maxBytes }, ports);
    await cache.start();
    const options = { cacheBytes: maxBytes, mountPoints: mountPoints ?? { directories: [], files: [] } };
    return { cache, store: new ImageStore(options, { ...ports, blobs, cache, networkFor }) };
  }
  let node = await open();

  async function resolve(reference: string, credentials: RegistryCredentials | null = null) {
    const parsed = value(parseImageReference(reference));
    return node.store.resolve(parsed, { credentials }, [OWN_ARCHITECTURE], signal);
  }
  /** Builds the description of an image pull, as a node would receive it. */
  async function pullOf(reference: string, credentials: RegistryCredentials | null = null) {
    const { variants, sha256 } = value(await resolve(reference, credentials));
    const source = value(parseImageReference(reference));
    return {
      owner: 'default',
      source,
      variant: variants[0] ?? assert.fail(),
      sha256,
      credentials,
      stored: [],
    };
  }
  const acquire = (pull: Parameters<ImageStore['acquire']>[0]) => node.store.acquire(pull, signal);
  function inspect(archive: Buffer) {
    const sha256 = digestOf(archive).slice('sha256:'.length);
    writeFileSync(join(directory, sha256), archive);
    return { sha256, found: node.store.inspect(sha256, [OWN_ARCHITECTURE]) };
  }
  return {
    directory,
    registry,
    disk,
    resolve,
    pullOf,
    acquire,
    inspect,
    blobs,
    waits,
    uses,
    keep: (pull: Pull, layer: BlobRef) => node.store.keep(pull, layer, signal),
    pull: async (reference: string) => acquire(await pullOf(reference)),
    async load(archive: Buffer) {
      const { sha256, found } = inspect(archive);
      const variant = value(await found).variants[0] ?? assert.fail();
      return acquire({ owner: 'default', source: undefined, variant, sha256, credentials: null, stored: [] });
    },
    /** Restarts the store. `between` runs while the store is stopped, and may change the cache's files. */
    async restart(between: (cache: string) => void = () => {}) {
      await node.cache.stop();
      between(join(directory, 'cache'));
      node = await open();
    },
    async [Symbol.asyncDispose]() {
      registry[Symbol.dispose]();
      await node.cache.stop();
      await blobs.stop();
      rmSync(directory, { recursive: true });
    },
  };
}
