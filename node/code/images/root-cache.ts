/** Unpacks the layers of an image into the bundle cache, and merges them into its root file system. */
import { hash } from 'node:crypto';
import { join } from 'node:path';
import pMap from 'p-map';
import type { ImageLayer } from '../../../protocols/schema/oci-image.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { BundleFailure, BundleLease, CacheJob, CachePart, EntryCache } from '../bundle/types.ts';
import { runUnpackThread } from '../bundle/unpack-thread.ts';
import { attempt, ImageError, unwrap } from './errors.ts';
import type { LayerRequest } from './layer.ts';
import { DAMAGED, DOWNLOAD_FILE, downloadRecipe, type LayerSources, type Pull } from './layer-sources.ts';
import type { RegistryClient } from './registry-client.ts';
import type { MountPoints, RootRequest } from './root.ts';

/** The maximum size of an image, which is the same as on AWS Lambda. */
export const MAX_IMAGE_BYTES = 10 * 1024 ** 3;
const LAYERS_AT_A_TIME = 3;
/** Layers below this size have their own queue, so that new code does not wait behind a large base image. */
const SMALL_LAYER_BYTES = 4 * 1024 ** 2;
const THREAD = new URL(
  import.meta.url.endsWith('.ts') ? './image-worker.ts' : './image-worker.js',
  import.meta.url,
);

export interface RootCacheOptions {
  /** The size of the cache. */
  readonly cacheBytes: number;
  readonly mountPoints: MountPoints;
}

interface RootCacheDependencies {
  readonly cache: Pick<EntryCache, 'obtain'>;
  readonly sources: Pick<LayerSources, 'connect' | 'storedPath' | 'archivePath'>;
}

export class RootCache {
  readonly #options: RootCacheOptions;
  readonly #deps: RootCacheDependencies;
  readonly #maxBytes: number;
  readonly #queues = { small: new TenantMutex(), large: new TenantMutex(), roots: new TenantMutex() };

  constructor(options: RootCacheOptions, dependencies: RootCacheDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#maxBytes = Math.min(MAX_IMAGE_BYTES, options.cacheBytes);
  }

  /**
   * Leases the root file system of an image. A cached root needs no I/O, so it can be leased even while the registry
   * is unreachable.
   */
  async acquire(pull: Pull, signal: AbortSignal): Promise<Outcome<BundleLease, BundleFailure>> {
    const { layers, workingDirectory } = pull.variant;
    const content = JSON.stringify([
      layers.map(({ diffId }) => diffId),
      workingDirectory,
      this.#options.mountPoints,
    ]);
    const key = `${pull.owner} root ${hash('sha256', content)}`;
    const recipe = {
      key,
      tenant: tenantOf(pull),
      fill: (job: CacheJob) => attempt(() => this.#fillRoot(pull, job)),
    };
    let root = await this.#deps.cache.obtain(recipe, signal);
    // Each DAMAGED failure discards one damaged download, so retry at most once per layer.
    for (let left = layers.length; left > 0 && !root.ok && root.error === DAMAGED; left--)
      root = await this.#deps.cache.obtain(recipe, signal);
    return root;
  }

  async #fillRoot(pull: Pull, job: CacheJob): Promise<void> {
    const { owner, source, variant } = pull;
    const client = source && this.#deps.sources.connect(source, pull, job.signal);
    const sizes = new Map<string, number>();
    const count = (part: string, bytes: number): void => {
      const total = [...sizes.set(part, bytes).values()].reduce((sum, size) => sum + size);
      if (total > this.#maxBytes) throw this.#tooLarge();
    };
    // The compressed sizes are known in advance, so an image that is far too large is refused without a download.
    if (variant.layers.reduce((sum, { size }) => sum + size, 0) > this.#maxBytes) throw this.#tooLarge();
    const useLayer = async (layer: ImageLayer): Promise<string> => {
      const onBytes = (bytes: number): void => count(layer.diffId, bytes);
      const fill = (own: CacheJob) => attempt(() => this.#fillLayer(pull, layer, client, onBytes, own));
      const entry = unwrap(await job.use({ key: `${owner} layer ${layer.diffId}`, fill }));
      onBytes(entry.bytes);
      return entry.directory;
    };
    const layers = await pMap(variant.layers, useLayer, { concurrency: LAYERS_AT_A_TIME });
    const { mountPoints } = this.#options;
    const request = {
      layers,
      mountPoints,
      workingDirectory: variant.workingDirectory,
      directory: job.directory,
    };
    await this.#queues.roots.take(tenantOf(pull), () =>
      runThread(request, job, (bytes) => count('root', bytes)),
    );
  }

  async #fillLayer(
    pull: Pull,
    layer: ImageLayer,
    client: RegistryClient | undefined,
    onBytes: (bytes: number) => void,
    job: CacheJob,
  ): Promise<void> {
    const { sources } = this.#deps;
    const { sha256 = layer.diffId, size } = layer;
    let isFresh = false;
    const fromBlobs = () =>
      client ? sources.storedPath(pull, { sha256, size }) : sources.archivePath(pull.sha256);
    let path = await fromBlobs();
    let download: CachePart | undefined;
    if (path === null) {
      const recipe = downloadRecipe(pull.owner, { sha256, size }, () => {
        isFresh = true;
        return client as RegistryClient;
      });
      download = unwrap(await job.use(recipe));
      path = join(download.directory, DOWNLOAD_FILE);
    }
    const request = { path, layer, directory: job.directory, maxBytes: MAX_IMAGE_BYTES };
    try {
      await this.#queues[size <= SMALL_LAYER_BYTES ? 'small' : 'large'].take(tenantOf(pull), async () => {
        // The blob may have been evicted during the wait.
        if (download === undefined) await fromBlobs();
        return runThread(request, job, onBytes);
      });
    } catch (error) {
      download?.discard();
      if (download === undefined || isFresh) throw error;
      // A power loss may have damaged the cached download.
      unwrap(fail(DAMAGED));
    }
  }

  #tooLarge(): Error {
    const problem = `the unpacked image is larger than ${formatBytes(this.#maxBytes)}`;
    return this.#maxBytes === MAX_IMAGE_BYTES && this.#options.cacheBytes > MAX_IMAGE_BYTES
      ? new ImageError('INVALID', `${problem}; make it smaller`)
      : new Error(`${problem}; make it smaller, or raise --bundle-cache-bytes, up to 10 GiB for one image`);
  }
}

async function runThread(
  request: LayerRequest | RootRequest,
  job: CacheJob,
  onBytes: (bytes: number) => void,
) {
  await job.reserve(0);
  for await (const bytes of runUnpackThread(THREAD, request, job.signal)) {
    onBytes(bytes);
    await job.reserve(bytes);
  }
}
