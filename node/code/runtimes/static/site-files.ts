/** Finds, hashes and compresses the files of a site on first use. The files never change, so results stay valid. */
import { createHash } from 'node:crypto';
import { createReadStream, readdirSync, realpathSync } from 'node:fs';
import { readFile, realpath, stat } from 'node:fs/promises';
import { extname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { brotliCompress, constants, gzip } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import { contentType, lookup } from 'mime-types';
import pLimit from 'p-limit';
import { orNull } from '../../../base/lib/or-null.ts';
import { readerOf } from '../../bundle/files.ts';
import { isUtf8Text } from './charset.ts';
import { hostFileAt, hostFileNamed } from './host-files.ts';
import { isPublic } from './public-paths.ts';

const MIB = 1024 ** 2;
const MIN_COMPRESSED_BYTES = 256;
const MAX_COMPRESSED_BYTES = 16 * MIB;
const MAX_CACHED_BYTES = 32 * MIB;
/** About what a cache entry costs besides its key and its content. */
const ENTRY_BYTES = 512;
const COMPRESSIBLE = /^text\/|[/+](?:json|xml|javascript|wasm|ttf|otf|vnd\.microsoft\.icon)(?:;|$)/;
const NOT_FOUND: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG'];

const ENCODERS = {
  br: (bytes: Buffer) =>
    promisify(brotliCompress)(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } }),
  gzip: (bytes: Buffer) => promisify(gzip)(bytes),
  identity: async (bytes: Buffer) => bytes,
};
export type Encoding = keyof typeof ENCODERS;

export interface SiteFile {
  /** An absolute path without links. */
  readonly path: string;
  readonly size: number;
  readonly type: string;
  /** A hash of the content. Builds that fix all modification times would make a time and a size ambiguous. */
  readonly etag: string;
  readonly isCompressible: boolean;
}

/** Caches the results of `load`. Concurrent requests share one call, and a failure is not retained. */
function cached<T extends object | string | false>(maxSize: number, bytesOf: (value: T) => number = () => 0) {
  const done = new LRUCache<string, T>({
    maxSize,
    sizeCalculation: (value, key) => ENTRY_BYTES + key.length + bytesOf(value),
  });
  const pending = new Map<string, Promise<T>>();
  return (key: string, load: () => Promise<T>): T | Promise<T> => {
    const known = done.get(key) ?? pending.get(key);
    if (known !== undefined) return known;
    const loading = load()
      .then((value) => {
        done.set(key, value);
        return value;
      })
      .finally(() => pending.delete(key));
    pending.set(key, loading);
    return loading;
  };
}

async function etagOf(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return `"${hash.digest('base64url').slice(0, 22)}"`;
}

/** Returns the targets of the configuration files that are links, as in `_headers -> headers.production`. */
const linkedHostFiles = (root: string): (string | null)[] =>
  readdirSync(root, { withFileTypes: true })
    .filter((entry) => {
      const kind = entry.isSymbolicLink() ? hostFileNamed(entry.name) : undefined;
      return kind !== undefined && kind.content === undefined;
    })
    .map(({ name }) => orNull(() => realpathSync(join(root, name))));

export class SiteFiles {
  readonly #root: string;
  readonly #isHidden: (path: string) => boolean;
  #linked: readonly (string | null)[] | undefined;
  readonly #files = cached<SiteFile | false>(4 * MIB);
  /** These are apart from `#files`, so that requests for missing paths never cause a large file to be hashed again. */
  readonly #etags = cached<string>(16 * MIB);
  readonly #types = cached<string>(4 * MIB);
  readonly #bodies = cached<Buffer>(MAX_CACHED_BYTES, ({ length }) => length);
  /** Bounds the memory of the large files that are being compressed. */
  readonly #inTurn = pLimit(1);

  /** @param isHidden tests a file's own path, relative to the directory */
  constructor(directory: string, isHidden: (path: string) => boolean = () => false) {
    this.#isHidden = isHidden;
    this.#root = realpathSync(directory);
  }

  /** Returns false unless both the path and the file that it leads to are public parts of the site. */
  find(path: string): SiteFile | false | Promise<SiteFile | false> {
    return this.#files(path, () => this.#describe(path));
  }

  /** Whether `find` would return a file. It does not read the file. */
  async serves(path: string): Promise<boolean> {
    return (await this.#locate(path)) !== false;
  }

  body({ path, size }: SiteFile, encoding: Encoding): Buffer | Promise<Buffer> {
    return this.#bodies(encoding + path, () => {
      // zlib returns a slice of a larger buffer, which the cache would retain without counting it.
      const load = async () =>
        Buffer.from(new Uint8Array(await ENCODERS[encoding](await readFile(path))).buffer);
      return size > MIB / 4 ? this.#inTurn(load) : load();
    });
  }

  async #locate(wanted: string): Promise<Pick<SiteFile, 'path' | 'size'> | false> {
    if (!isPublic(wanted)) return false;
    const path = await realpath(join(this.#root, wanted)).catch((error: NodeJS.ErrnoException) => {
      if (NOT_FOUND.includes(error.code)) return null;
      throw error;
    });
    // A path outside the site begins with "..", which is not public.
    if (path === null || !isPublic(relative(this.#root, path))) return false;
    if (this.#isHidden(relative(this.#root, path))) return false;
    this.#linked ??= linkedHostFiles(this.#root);
    if (this.#linked.includes(path) || (await this.#isHostFile(join(this.#root, wanted)))) return false;
    if (await this.#isHostFile(path)) return false;
    const stats = await stat(path);
    return stats.isFile() && { path, size: stats.size };
  }

  async #describe(wanted: string): Promise<SiteFile | false> {
    const found = await this.#locate(wanted);
    if (!found) return false;
    const { path, size } = found;
    const type = await this.#typeOf(path, extname(wanted));
    const isCompressible =
      COMPRESSIBLE.test(type) && size >= MIN_COMPRESSED_BYTES && size <= MAX_COMPRESSED_BYTES;
    return { path, size, type, isCompressible, etag: await this.#etags(path, () => etagOf(path)) };
  }

  async #isHostFile(path: string): Promise<boolean> {
    return (await hostFileAt(readerOf(this.#root), relative(this.#root, path))) !== undefined;
  }

  #typeOf(path: string, extension: string): string | Promise<string> {
    const bare = lookup(extension) || 'application/octet-stream';
    const labelled = contentType(bare) || bare;
    if (labelled === bare) return bare;
    return this.#types(bare + path, async () =>
      (await isUtf8Text(createReadStream(path))) ? labelled : bare,
    );
  }
}
