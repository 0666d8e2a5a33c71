import type { CacheJob } from '../../../node/code/bundle/types.ts';
import type { Pull } from '../../../node/code/images/layer-sources.ts';
import type { ImageVariant } from '../../../protocols/schema/oci-image.ts';

export const imageVariant = (changes: Partial<ImageVariant> = {}): ImageVariant => ({
  architecture: 'amd64',
  layers: [],
  entrypoint: [],
  command: [],
  environment: [],
  workingDirectory: '/',
  ports: [],
  ...changes,
});

/** Builds the pull of an uploaded image whose layers have these sizes. A layer's id is its index. */
export const pullOfLayers = (sizes: readonly number[]): Pull => ({
  owner: 'o',
  source: undefined,
  variant: imageVariant({ layers: sizes.map((size, index) => ({ size, diffId: `${index}` })) }),
  sha256: '0'.repeat(64),
  credentials: null,
  stored: [],
});

export const cacheJob = (methods: Pick<CacheJob, 'use' | 'reserve'>): CacheJob => ({
  directory: '/nonexistent',
  signal: new AbortController().signal,
  ...methods,
});
