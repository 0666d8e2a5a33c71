/**
 * Reads an image archive: an OCI layout in a tar file, or the output of `docker save`. Only the tar headers are
 * walked, because a node later needs the position of each layer, and tar libraries do not report positions.
 */
import { hash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { posix } from 'node:path';
import Type from 'typebox';
import {
  type ContentSource,
  type FoundVariants,
  MAX_DOCUMENT_BYTES,
  parseDocument,
  readConfiguration,
  readVariants,
  SEVERAL_IMAGES,
  variantOf,
} from './documents.ts';
import { checkDigest, ImageError } from './errors.ts';
import { declaredVolumes } from './volume-advice.ts';

const BLOCK_BYTES = 512;
const MAX_HEADERS = 20_000;
const REMEDY = 'create it with "docker save -o", or as an oci-archive with podman, buildah or skopeo';

interface Extent {
  readonly offset: number;
  readonly size: number;
}

const DockerManifest = Type.Array(Type.Object({ Config: Type.String(), Layers: Type.Array(Type.String()) }));

/**
 * Reads the image in an archive. In the result, `sha256` is the digest of the archive's index, or the image id if the
 * archive has no index.
 */
export async function readArchive(
  path: string,
  architectures: readonly string[],
): Promise<FoundVariants & { readonly sha256: string }> {
  await using file = await open(path);
  const members = await listMembers(file);
  function find(name: string): Extent {
    const extent = members.get(posix.normalize(name));
    if (extent !== undefined) return extent;
    throw new ImageError('INVALID', `the archive lacks ${name}; ${REMEDY}`);
  }
  async function read(name: string): Promise<Buffer> {
    const { offset, size } = find(name);
    if (size > MAX_DOCUMENT_BYTES) throw new ImageError('INVALID', `${name} in the archive is too large`);
    return (await file.read(Buffer.alloc(size), 0, size, offset)).buffer;
  }

  if (members.has('index.json') || !members.has('manifest.json')) {
    const index = await read('index.json');
    const source: ContentSource = {
      document: (_kind, sha256) => read(`blobs/sha256/${sha256}`),
      offsetOf: (sha256) => members.get(`blobs/sha256/${sha256}`)?.offset ?? null,
    };
    return { ...(await readVariants(index, source, architectures)), sha256: hash('sha256', index) };
  }
  const images = parseDocument(DockerManifest, await read('manifest.json'), 'manifest.json in the archive');
  const [image] = images;
  if (image === undefined || images.length > 1)
    throw new ImageError('INVALID', image ? SEVERAL_IMAGES : 'the archive contains no image');
  const bytes = await read(image.Config);
  const sha256 = hash('sha256', bytes);
  checkDigest('the configuration', /[0-9a-f]{64}/.exec(image.Config)?.[0] ?? sha256, sha256);
  const configuration = readConfiguration(bytes);
  const { os, architecture } = configuration;
  const volumes = declaredVolumes(configuration.config?.Volumes);
  return os === 'linux' && architectures.includes(architecture)
    ? { variants: [variantOf(configuration, image.Layers.map(find))], others: [], sha256, volumes }
    : { variants: [], others: [`${os}/${architecture}`], sha256 };
}

/** Returns the position and size of each file, by name. Names in an image archive fit in a plain tar header. */
async function listMembers(file: FileHandle): Promise<ReadonlyMap<string, Extent>> {
  const { size: end } = await file.stat();
  const members = new Map<string, Extent>();
  const links = new Map<string, string>();
  const header = Buffer.alloc(BLOCK_BYTES);
  const field = (start: number, length: number): string =>
    header.toString('utf8', start, start + length).replace(/\0.*/s, '');
  for (let position = 0, count = 0; position + BLOCK_BYTES <= end; count++) {
    await file.read(header, 0, BLOCK_BYTES, position);
    if (header[0] === 0) break;
    const name = posix.normalize(field(0, 100));
    const type = field(156, 1);
    const target = field(157, 100);
    const size = /[1-6]/.test(type) ? 0 : Number.parseInt(field(124, 12), 8);
    if (!field(257, 6).startsWith('ustar') || !(size >= 0) || count === MAX_HEADERS)
      throw new ImageError('INVALID', `the file is not an uncompressed image archive; ${REMEDY}`);
    const offset = position + BLOCK_BYTES;
    if (offset + size > end)
      throw new ImageError('INVALID', 'the archive is truncated; save the image again');
    if (type === '0' || type === '') members.set(name, { offset, size });
    // `docker save` stores a repeated layer as a link.
    if (type === '1' || type === '2')
      links.set(name, posix.join(type === '1' ? '' : posix.dirname(name), target));
    position = offset + Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  for (const [name, target] of links) {
    const extent = members.get(target);
    if (extent !== undefined) members.set(name, extent);
  }
  return members;
}
