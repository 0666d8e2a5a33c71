/** Container images as a function version stores them, and the references by which users name them. */
import Type from 'typebox';
import { listOf, moment, name, oneOf, Sha256, type Value, whole } from './fields.ts';
import type { BlobRef } from './files.ts';
import { fail, type Outcome, succeed } from './outcome.ts';

export const MAX_LAYERS = 128;

const LABEL = '[a-z0-9](?:[a-z0-9-]*[a-z0-9])?';
const REGISTRY = `(?:http://)?(?:${LABEL}(?:\\.${LABEL})*|\\[[0-9a-f:]+\\])(?::[0-9]{1,5})?`;
const COMPONENT = '[a-z0-9]+(?:(?:\\.|__?|-+)[a-z0-9]+)*';
const REPOSITORY = `${COMPONENT}(?:/${COMPONENT})*`;
export const DOCKER_HUB = 'docker.io';

export const RegistryName = Type.String({
  maxLength: 255,
  pattern: `^${REGISTRY}$`,
  description: 'Host and port of an image registry, after http:// if it has no TLS.',
  'x-expected': 'a registry such as ghcr.io or registry.example.org:5000',
  examples: ['registry.example.org'],
});

export const ImageMode = oneOf(['server', 'lambda', 'program'], {
  description:
    "How an image runs: as a web server, a client of Lambda's Runtime API, or a plain program. Default: server if it exposes a port, otherwise lambda.",
});
export type ImageMode = Value<typeof ImageMode>;

const ImageLayer = Type.Object({
  /** The hash of the uncompressed tar archive. */
  diffId: Sha256,
  /** The hash of the stored bytes. `docker save` before version 25 does not record it. */
  sha256: Type.Optional(Sha256),
  size: whole(),
  /** The layer's byte offset in the task's file, if that file is an image archive. */
  offset: Type.Optional(whole()),
});
export type ImageLayer = Value<typeof ImageLayer>;

const Words = listOf(Type.String({ maxLength: 32_768, pattern: '^[^\\u0000]*$' }), 512);

/** The image for one architecture. */
export const ImageVariant = Type.Object({
  /** As in the OCI specification, such as amd64. */
  architecture: name(32),
  layers: listOf(ImageLayer, MAX_LAYERS),
  entrypoint: Words,
  command: Words,
  /** Environment variables, each as NAME=VALUE. */
  environment: Words,
  workingDirectory: Type.String({ maxLength: 1024, pattern: '^/[^\\u0000]*$' }),
  /** USER, which selects the home directory. */
  user: Type.Optional(Type.String({ maxLength: 256 })),
  /** Exposed TCP ports, ascending. */
  ports: listOf(whole({ minimum: 1, maximum: 65_535 }), 64),
});
export type ImageVariant = Value<typeof ImageVariant>;

export const Architectures = listOf(ImageVariant.properties.architecture, 8);

/**
 * A function's container image. The task's file is the image archive or, for an image from a registry, the manifest
 * that the digest names.
 */
export const Image = Type.Object({
  /** The registry that the image comes from. Absent for an uploaded archive. */
  source: Type.Optional(
    Type.Object({
      registry: RegistryName,
      repository: Type.String({ maxLength: 255, pattern: `^${REPOSITORY}$` }),
    }),
  ),
  sha256: Sha256,
  variants: listOf(ImageVariant, 8),
  /**
   * Distinguishes the tenant from a deleted tenant of the same name, whose layers may still be cached. Absent for the
   * default tenant.
   */
  tenantCreatedAtMs: Type.Optional(moment()),
  /** The `handler` setting, which replaces the image's command. */
  handler: Type.Optional(name(1280)),
  /**
   * The variants whose layers were pulled from the registry by the image's owner, and are in the blob store. Only
   * these layers may be read from there.
   */
  stored: Type.Optional(Architectures),
});
export type Image = Value<typeof Image>;

export const isStored = ({ stored = [] }: Image, { architecture }: ImageVariant): boolean =>
  stored.includes(architecture);

export const withStored = (image: Image, architectures: readonly string[]): Image => ({
  ...image,
  stored: image.variants
    .filter((variant) => isStored(image, variant) || architectures.includes(variant.architecture))
    .map(({ architecture }) => architecture),
});

/** The layers of an image from a registry, as the registry and the blob store have them. */
export const layerBlobs = ({ layers }: ImageVariant): readonly BlobRef[] =>
  layers.map(({ diffId, sha256 = diffId, size }) => ({ sha256, size }));

export const storedLayers = (image: Image): readonly BlobRef[] =>
  image.variants.filter((variant) => isStored(image, variant)).flatMap(layerBlobs);

/** Returns the key that identifies an image's owner. Images share cached layers only if they have the same owner. */
export const ownerOfImage = (tenant: string, { tenantCreatedAtMs = 0 }: Image): string =>
  `${tenant}@${tenantCreatedAtMs}`;

/** The path in an image's sandbox of the directory with a run's inputs and outputs. */
export const IMAGE_WORK_DIRECTORY = '/.fsched/work';

/**
 * Returns the placeholder command of a task that runs its image's own command. The placeholder differs between images,
 * because placement remembers start failures by command.
 */
export const commandOfImage = ({ sha256 }: Image): string => `image:${sha256.slice(0, 12)}`;

/** Whether the `image` setting names the uploaded archive, and not an image in a registry. */
export const namesArchive = (setting: string): boolean => setting.startsWith('./');

export interface ImageReference {
  readonly registry: string;
  readonly repository: string;
  /** Ignored if there is a digest. */
  readonly tag: string;
  readonly sha256: string | null;
}

/** Returns the canonical spelling of a registry name, under which its credentials are stored. */
export function canonicalRegistry(written: string): string {
  const registry = written
    .toLowerCase()
    .replace(/^https:\/\//, '')
    .replace(/\/(?:v[12]\/?)?$/, '');
  return /^(?:index|registry-1)\.docker\.io$/.test(registry) ? DOCKER_HUB : registry;
}

/**
 * Parses an image reference by Docker's rules: the first component is a registry if it has a dot or a port, or is
 * localhost.
 */
export function parseImageReference(text: string): Outcome<ImageReference, string> {
  const [, host, rest = text] =
    /^(https?:\/\/[^/]+|[^/]*[.:][^/]*|localhost)\/(.*)$/.exec(text.slice(0, 1024)) ?? [];
  const registry = canonicalRegistry(host ?? DOCKER_HUB);
  const [, path, tag = 'latest', sha256 = null] =
    new RegExp(`^(${REPOSITORY})(?::(\\w[\\w.-]{0,127}))?(?:@sha256:([0-9a-f]{64}))?$`).exec(rest) ?? [];
  const isRegistry = new RegExp(`^${REGISTRY}$`).test(registry) && URL.canParse(originOf(registry));
  if (path === undefined || !isRegistry || registry.length + path.length > 245)
    return fail(
      'the image is not a valid reference; write REGISTRY/NAME:TAG or REGISTRY/NAME@sha256:DIGEST, with a lower-case name and without credentials',
    );
  const repository = registry === DOCKER_HUB && !path.includes('/') ? `library/${path}` : path;
  return succeed({ registry, repository, tag, sha256 });
}

export function originOf(registry: string): string {
  if (registry.startsWith('http://')) return registry;
  return `https://${registry === DOCKER_HUB ? 'registry-1.docker.io' : registry}`;
}

export const BUILT_FROM = 'built-from-';
/** Whether the CLI has built this image archive from a Dockerfile. */
export const isBuiltArchive = (fileName: string): boolean =>
  fileName.startsWith(BUILT_FROM) && fileName.endsWith('.tar');
