/** Obtains packed layers from the blob store or from a registry, and copies downloaded layers into the blob store. */
import { createReadStream } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Image, ImageVariant } from '../../../protocols/schema/oci-image.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { RegistryCredentials } from '../../../protocols/schema/registry-login.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { OutsideUse } from '../../base/net/outbound-policy.ts';
import type { BlobStore } from '../../cluster/store/blobs/blob-store.ts';
import type { BundleFailure, CacheRecipe, EntryCache } from '../bundle/types.ts';
import { attempt, ImageError, unwrap } from './errors.ts';
import { RegistryClient } from './registry-client.ts';
import type { RegistryNetwork } from './registry-http.ts';
import { RegistryRetries } from './registry-retries.ts';

export const DOWNLOAD_FILE = 'layer';
export const DAMAGED: BundleFailure = { code: 'MISSING', message: 'a cached layer was damaged; try again' };

export interface LayerSourceDependencies {
  readonly networkFor: (use: OutsideUse) => RegistryNetwork;
  readonly clock: Clock;
  readonly blobs: Pick<BlobStore, 'has' | 'put'>;
  readonly cache: EntryCache;
  /** Returns the local path of a blob, which is fetched if needed. Resolves with null if no node has the blob. */
  readonly blobPath: (sha256: string) => Promise<string | null>;
}

export interface Pull {
  /** The owner of the image, as returned by `ownerOfImage`. */
  readonly owner: string;
  /** Absent for the default tenant. */
  readonly tenant?: string;
  readonly source: Image['source'];
  readonly variant: ImageVariant;
  /** The digest of the task's file. Without `source`, that file is the image archive. */
  readonly sha256: string;
  readonly credentials: RegistryCredentials | null;
  /** The layers that the owner has in the blob store. The registry is asked only if no node has one of them. */
  readonly stored: readonly BlobRef[];
}

export type Puller = Pick<Pull, 'tenant' | 'credentials'>;

export class LayerSources {
  readonly #deps: LayerSourceDependencies;
  readonly #retries: RegistryRetries;

  constructor(dependencies: LayerSourceDependencies) {
    this.#deps = dependencies;
    this.#retries = new RegistryRetries(dependencies.clock);
  }

  connect(source: NonNullable<Image['source']>, puller: Puller, signal: AbortSignal): RegistryClient {
    const network = this.#deps.networkFor({
      tenant: tenantOf(puller),
      purpose: 'pull',
      setting: source.registry,
    });
    const options = { ...source, credentials: puller.credentials, signal };
    return new RegistryClient(options, { network, retries: this.#retries });
  }

  /** Puts a layer of an image from a registry into this node's blob store. */
  async keep(pull: Pull, layer: BlobRef, signal: AbortSignal): Promise<Outcome<void, BundleFailure>> {
    const { cache, blobs } = this.#deps;
    if ((await this.storedPath(pull, layer)) !== null) return succeed(undefined);
    const { source } = pull;
    if (source === undefined) return fail({ code: 'INVALID', message: 'the image has no registry' });
    const recipe = downloadRecipe(pull.owner, layer, (stopped) => this.connect(source, pull, stopped));
    // Download the layer even if the blob exists, because that blob may be another tenant's.
    const download = await cache.obtain({ ...recipe, tenant: tenantOf(pull) }, signal);
    if (!download.ok) return download;
    const path = join(download.value.directory, DOWNLOAD_FILE);
    const kept = await attempt(async () => {
      const { size } = await stat(path);
      if (size !== layer.size)
        throw new ImageError('CORRUPT', `a layer has ${size} bytes, but its manifest says ${layer.size}`);
      if (await blobs.has(layer.sha256)) return;
      await using content = createReadStream(path);
      const put = await blobs.put(layer.sha256, size, content);
      if (!put.ok) unwrap(fail(put.error.code === 'DISK' ? { ...put.error, code: 'NO_SPACE' } : DAMAGED));
    });
    download.value.release();
    if (!kept.ok && kept.error.code === 'MISSING') cache.discard(recipe.key);
    return kept;
  }

  /** Returns the path of a layer in the blob store. Null if the owner has not stored it, or no node has it. */
  async storedPath({ stored }: Pull, { sha256, size }: BlobRef): Promise<string | null> {
    const isOwn = stored.some((each) => each.sha256 === sha256 && each.size === size);
    return isOwn ? this.#deps.blobPath(sha256) : null;
  }

  async archivePath(sha256: string): Promise<string> {
    const path = await this.#deps.blobPath(sha256);
    if (path === null)
      throw new ImageError('UNREACHABLE', `no reachable node has the image archive ${sha256}`);
    return path;
  }
}

/** @param connect is called only if the download is not cached */
export const downloadRecipe = (
  owner: string,
  layer: BlobRef,
  connect: (stopped: AbortSignal) => RegistryClient,
): CacheRecipe => ({
  key: `${owner} download ${layer.sha256}`,
  outlivesBoot: true,
  fill: ({ directory, reserve, signal }) =>
    attempt(async () => {
      const client = connect(signal);
      await reserve(0);
      await mkdir(directory, 0o700);
      await client.download(layer, join(directory, DOWNLOAD_FILE), reserve);
    }),
});
