/**
 * Stores a node's images in its bundle cache as three kinds of entry: root file systems, unpacked layers and
 * downloads. A root keeps its layers in the cache, and a layer keeps its download. Only downloads are reused after a
 * reboot. The digest of a download is then verified again, so downloads need no fsync. Every cache key starts with the
 * image's owner. A manifest can name any digest, so a cache shared among tenants would give a private layer to any
 * tenant that knows its digest. For the same reason, a layer is read from the blob store only if the pull lists it.
 */
import { hash } from 'node:crypto';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { ImageReference } from '../../../protocols/schema/oci-image.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { BundleFailure, BundleLease } from '../bundle/types.ts';
import { readArchive } from './archive.ts';
import { type FoundVariants, readVariants, readVerified } from './documents.ts';
import { attempt } from './errors.ts';
import { type LayerSourceDependencies, LayerSources, type Pull, type Puller } from './layer-sources.ts';
import { RootCache, type RootCacheOptions } from './root-cache.ts';

export interface ResolvedImage extends FoundVariants {
  readonly sha256: string;
  /** The manifest whose digest is `sha256`. Null if the image comes from an archive. */
  readonly manifest: Buffer | null;
}

export type Images = Pick<ImageStore, 'resolve' | 'inspect' | 'acquire' | 'keep'>;

export class ImageStore {
  readonly #sources: LayerSources;
  readonly #roots: RootCache;

  constructor(options: RootCacheOptions, dependencies: LayerSourceDependencies) {
    this.#sources = new LayerSources(dependencies);
    this.#roots = new RootCache(options, { cache: dependencies.cache, sources: this.#sources });
  }

  /** Resolves an image reference. Always contacts the registry, which also verifies the credentials. */
  resolve(
    { tag, sha256, ...source }: ImageReference,
    puller: Puller,
    architectures: readonly string[],
    signal: AbortSignal,
  ): Promise<Outcome<ResolvedImage, BundleFailure>> {
    return attempt(async () => {
      const client = this.#sources.connect(source, puller, signal);
      const manifest = await (sha256 === null
        ? client.tagged(tag)
        : readVerified(client, 'manifests', sha256));
      return {
        ...(await readVariants(manifest, client, architectures)),
        manifest,
        sha256: hash('sha256', manifest),
      };
    });
  }

  /** Reads the image in an uploaded archive, as `resolve` does for an image in a registry. */
  inspect(sha256: string, architectures: readonly string[]): Promise<Outcome<ResolvedImage, BundleFailure>> {
    return attempt(async () => ({
      ...(await readArchive(await this.#sources.archivePath(sha256), architectures)),
      manifest: null,
    }));
  }

  acquire(pull: Pull, signal: AbortSignal): Promise<Outcome<BundleLease, BundleFailure>> {
    return this.#roots.acquire(pull, signal);
  }

  keep(pull: Pull, layer: BlobRef, signal: AbortSignal): Promise<Outcome<void, BundleFailure>> {
    return this.#sources.keep(pull, layer, signal);
  }
}
