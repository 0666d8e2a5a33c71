/** Reads the indexes, manifests and configurations of the OCI image specification, and Docker's equivalents. */
import { hash } from 'node:crypto';
import { posix } from 'node:path';
import Type, { type TSchema } from 'typebox';
import { explain, isValid } from '../../../protocols/schema/check.ts';
import { nullable, type Value } from '../../../protocols/schema/fields.ts';
import { type ImageLayer, ImageVariant, MAX_LAYERS } from '../../../protocols/schema/oci-image.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { checkDigest, ImageError } from './errors.ts';
import { declaredVolumes } from './volume-advice.ts';

export const MAX_DOCUMENT_BYTES = 4 * 1024 ** 2;
export const MANIFEST_TYPES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];
const LAYER_TYPE =
  /^application\/vnd\.(?:oci\.image\.layer\.(?:nondistributable\.)?v1|docker\.image\.rootfs\.diff)\.tar(?:[+.](?:gzip|zstd))?$/;
const CONFIG_TYPE = /\.(?:image\.config|container\.image)\.v1\+json$/;
/** Also matches the layers that are not supported, such as encrypted ones. */
const ANY_LAYER_TYPE = /^application\/vnd\.(?:oci\.image\.layer|docker\.image\.rootfs)\./;
/** An image variant is stored in the Raft log and sent with each run, so its size is limited. */
const MAX_VARIANT_BYTES = 64 * 1024;
const MAX_MANIFESTS = 32;

/** A registry or an archive. */
export interface ContentSource {
  /** Fetches a manifest or blob. The caller must verify the digest. */
  document(kind: 'manifests' | 'blobs', sha256: string): Promise<Buffer>;
  /**
   * Returns the position of a blob in an archive, or null if the archive lacks the blob. A registry does not have this
   * method.
   */
  offsetOf?(sha256: string): number | null;
}

const optional = <S extends TSchema>(schema: S) => Type.Optional(nullable(schema));
const Texts = optional(Type.Array(Type.String()));
const Digest = Type.String({ pattern: '^sha256:[0-9a-f]{64}$', 'x-expected': 'a SHA-256 digest' });
const Platform = Type.Object({
  os: Type.String(),
  architecture: Type.String(),
  variant: optional(Type.String()),
});
const Descriptor = Type.Object({
  mediaType: Type.String(),
  digest: Digest,
  size: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
  platform: optional(Platform),
  artifactType: optional(Type.String()),
});
const Manifest = Type.Object({
  schemaVersion: Type.Literal(2),
  artifactType: optional(Type.String()),
  manifests: optional(Type.Array(Descriptor)),
  config: optional(Descriptor),
  layers: optional(Type.Array(Descriptor)),
});
const Configuration = Type.Object({
  ...Platform.properties,
  rootfs: Type.Object({ diff_ids: optional(Type.Array(Digest)) }),
  config: optional(
    Type.Object({
      Entrypoint: Texts,
      Cmd: Texts,
      Env: Texts,
      User: optional(Type.String()),
      WorkingDir: optional(Type.String()),
      ExposedPorts: optional(Type.Object({})),
      Volumes: Type.Optional(Type.Unknown()),
    }),
  ),
});

const hexOf = (digest: string): string => digest.slice('sha256:'.length);
const invalid = (message: string): ImageError => new ImageError('INVALID', message);
export const SEVERAL_IMAGES = 'the archive contains several images; save only one';

export function parseDocument<S extends TSchema>(schema: S, bytes: Buffer, what: string): Value<S> {
  const value: unknown = orNull(() => JSON.parse(bytes.toString()));
  if (isValid(schema, value)) return value as Value<S>;
  throw invalid(`${what} is not valid: ${value === null ? 'it is not JSON' : explain(schema, value)}`);
}

export async function readVerified(source: ContentSource, kind: 'manifests' | 'blobs', sha256: string) {
  const bytes = await source.document(kind, sha256);
  checkDigest(kind === 'blobs' ? 'the configuration' : 'the manifest', sha256, hash('sha256', bytes));
  return bytes;
}

/**
 * Returns the type of a manifest that is a signature, an SBOM or another artifact, or null for a container image.
 * Older tools, such as cosign, give an artifact an image's configuration, so that only its layers tell it apart.
 */
function artifactTypeOf({ artifactType, config, layers }: Value<typeof Manifest>): string | null {
  const declared = [artifactType, config?.mediaType ?? 'unknown'].find(
    (type) => type && !CONFIG_TYPE.test(type),
  );
  const hasImageLayer = layers?.some(({ mediaType }) => ANY_LAYER_TYPE.test(mediaType));
  return declared ?? (hasImageLayer ? null : (layers?.[0]?.mediaType ?? null));
}

export interface FoundVariants {
  /** The variants for Linux on the wanted architectures. */
  readonly variants: readonly ImageVariant[];
  /** The image's platforms that are not among the variants, such as linux/s390x. */
  readonly others: readonly string[];
  /** The directories that the image declares with VOLUME. They are not stored. */
  readonly volumes?: readonly string[];
}

/** Reads the platform variants of an image, and skips artifacts. `top` is the image's index or its only manifest. */
export async function readVariants(
  top: Buffer,
  source: ContentSource,
  architectures: readonly string[],
): Promise<FoundVariants> {
  const variants = new Map<string, ImageVariant>();
  const others = new Set<string>();
  const seen = new Set<string>();
  const artifacts: string[] = [];
  let volumes: readonly string[] = [];
  function isWanted({ os, architecture }: Value<typeof Platform>): boolean {
    if (os === 'linux' && architectures.includes(architecture)) return true;
    // Skip attestation manifests, which have the platform unknown/unknown.
    if (os !== 'unknown') others.add(`${os}/${architecture}`);
    return false;
  }
  async function visit(bytes: Buffer, isArchiveEntry: boolean): Promise<void> {
    const manifest = parseDocument(Manifest, bytes, "the image's manifest");
    const { manifests, config, layers } = manifest;
    // Sort the plain architecture first, because a variant such as amd64/v3 needs more CPU features.
    const children = manifests?.toSorted((a, b) =>
      (a.platform?.variant ?? '').localeCompare(b.platform?.variant ?? ''),
    );
    for (const { mediaType, digest, platform, artifactType } of children ?? []) {
      if (artifactType && !CONFIG_TYPE.test(artifactType)) {
        artifacts.push(artifactType);
        continue;
      }
      if (
        !MANIFEST_TYPES.includes(mediaType) ||
        seen.has(digest) ||
        source.offsetOf?.(hexOf(digest)) === null
      )
        continue;
      if (
        platform &&
        (!isWanted(platform) || (variants.has(platform.architecture) && !isArchiveIndex(bytes)))
      )
        continue;
      if (seen.add(digest).size > MAX_MANIFESTS)
        throw invalid(`the image has more than ${MAX_MANIFESTS} manifests`);
      await visit(
        await readVerified(source, 'manifests', hexOf(digest)),
        isArchiveEntry || isArchiveIndex(bytes),
      );
    }
    if (children !== undefined) return;
    const artifact = artifactTypeOf(manifest);
    if (artifact !== null) artifacts.push(artifact);
    if (artifact !== null || !config) return;
    if (source.offsetOf?.(hexOf(config.digest)) === null) return;
    const configuration = readConfiguration(await readVerified(source, 'blobs', hexOf(config.digest)));
    if (!isWanted(configuration)) return;
    volumes = declaredVolumes(configuration.config?.Volumes);
    const variant = variantOf(
      configuration,
      (layers ?? []).map((layer) => locate(layer, source)),
    );
    if (!variants.has(variant.architecture)) variants.set(variant.architecture, variant);
    else if (isArchiveEntry) throw invalid(SEVERAL_IMAGES);
  }
  const isArchiveIndex = (bytes: Buffer): boolean => bytes === top && source.offsetOf !== undefined;
  await visit(top, false);
  if (variants.size + others.size === 0 && artifacts.length > 0)
    throw invalid(`this is not a container image, but an artifact of type ${artifacts[0]}`);
  return { variants: [...variants.values()], others: [...others], ...(volumes.length > 0 && { volumes }) };
}

type StoredLayer = Omit<ImageLayer, 'diffId'>;

function locate({ mediaType, digest, size }: Value<typeof Descriptor>, source: ContentSource): StoredLayer {
  if (!LAYER_TYPE.test(mediaType))
    throw invalid(`the image has a layer of the unsupported type ${mediaType}`);
  const offset = source.offsetOf?.(hexOf(digest));
  if (offset === null) throw invalid(`the archive lacks the layer ${digest}; save the image again`);
  return { sha256: hexOf(digest), size, ...(offset !== undefined && { offset }) };
}

export const readConfiguration = (bytes: Buffer): Value<typeof Configuration> =>
  parseDocument(Configuration, bytes, "the image's configuration");

export function variantOf(
  { architecture, rootfs, config }: Value<typeof Configuration>,
  layers: readonly StoredLayer[],
): ImageVariant {
  const diffIds = rootfs.diff_ids ?? [];
  if (layers.length > MAX_LAYERS) throw invalid(`the image has more than ${MAX_LAYERS} layers; squash it`);
  if (diffIds.length !== layers.length)
    throw invalid(`the image has ${layers.length} layers, but its configuration lists ${diffIds.length}`);
  const ports = Object.keys(config?.ExposedPorts ?? {}).flatMap(
    (port) => /^(\d+)(?:\/tcp)?$/.exec(port)?.[1] ?? [],
  );
  const variant = {
    architecture,
    layers: layers.map((layer, index) => ({ diffId: hexOf(diffIds[index] ?? ''), ...layer })),
    entrypoint: config?.Entrypoint ?? [],
    command: config?.Cmd ?? [],
    environment: config?.Env ?? [],
    workingDirectory: posix.resolve('/', config?.WorkingDir ?? ''),
    ...(config?.User && { user: config.User.slice(0, 256) }),
    ports: ports
      .map(Number)
      .sort((a, b) => a - b)
      .slice(0, 64),
  };
  if (Buffer.byteLength(JSON.stringify(variant)) > MAX_VARIANT_BYTES)
    throw invalid(`the image's entrypoint and variables exceed ${MAX_VARIANT_BYTES / 1024} KiB`);
  const isUsable: boolean = isValid(ImageVariant, variant);
  if (!isUsable) throw invalid(`the image's configuration is not valid: ${explain(ImageVariant, variant)}`);
  return variant;
}
