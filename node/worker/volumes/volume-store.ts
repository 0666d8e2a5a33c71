/**
 * The volumes on this node's disk. Only `create` makes one, so a missing volume is never replaced by an empty one.
 *
 *     ID/volume.json    its tenant and name, for an operator
 *     ID/disk.img       the files, or else
 *     ID/data/
 *     ID/unused         present until a process has mounted it, and while it is being filled
 *     ID/seeded         present once it takes no more files from code
 *     ID/mark           see `VolumeReport`
 *     tmp/              archives and copies in progress
 *     tmp-ID/           those of an earlier process, which are being removed
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { lstat, mkdir, opendir, readdir, readFile, rename, rm, stat, statfs } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isValid } from '../../../protocols/schema/check.ts';
import { type Volume, VolumeReport } from '../../../protocols/schema/volume.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { readSpace } from '../../base/os/disk-space.ts';
import { renameDurably, syncDirectory, writeDurably } from '../../base/os/durable-file.ts';
import { removeTree } from '../../base/os/remove-tree.ts';
import { measureTree } from '../quota/disk-usage.ts';
import { DiskImage } from './disk-image.ts';
import { PolledDirectory, type PolledDirectoryDependencies } from './polled-directory.ts';
import { isRoot, makeDataDirectory, type Survey, type VolumeStorage } from './storage.ts';

const IMAGE = 'disk.img';
const COUNT_LIMIT_MS = 600_000;

export interface VolumeStoreDependencies {
  readonly onRoom: (volume: Volume) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The tools own the temporary directories, so a link there must not be followed. */
async function unmountIn(directory: string): Promise<void> {
  const point = await lstat(join(directory, 'mount')).catch(() => null);
  if (point?.isDirectory()) await DiskImage.unmountLeftover(directory);
}

export class VolumeStore {
  readonly directory: string;
  /** The ids of the volumes on disk. */
  readonly ids = new Set<string>();
  readonly #deps: VolumeStoreDependencies;
  readonly #open = new Map<string, Promise<VolumeStorage>>();
  /** A late check must not mount an image that is being removed. */
  readonly #removed = new Set<string>();
  readonly #stopped = new AbortController();

  constructor({ directory }: { readonly directory: string }, dependencies: VolumeStoreDependencies) {
    this.directory = directory;
    this.#deps = dependencies;
  }

  async start(): Promise<void> {
    const temporary = join(this.directory, 'tmp');
    await rename(temporary, `${temporary}-${randomUUID()}`).catch(() => this.#removeTemporary(temporary));
    for (const name of await readdir(this.directory).catch(() => [])) {
      const path = join(this.directory, name);
      if (existsSync(join(path, 'volume.json'))) this.ids.add(name);
      else if (/^tmp-[\da-f-]{36}$/.test(name)) void this.#removeTemporary(path);
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([...this.#open.keys()].map((id) => this.close(id)));
  }

  /** Returns a new directory, which the caller must remove. */
  async makeTemporary(name: string): Promise<string> {
    const parent = join(this.directory, 'tmp');
    await mkdir(parent, { recursive: true, mode: 0o700 });
    await makeDataDirectory(join(parent, name));
    return join(parent, name);
  }

  isImage({ id }: Volume): boolean {
    return existsSync(join(this.directory, id, IMAGE));
  }

  async create(volume: Volume): Promise<void> {
    const { id, tenant, name, sizeBytes, mark } = volume;
    this.#removed.delete(id);
    const home = join(this.directory, id);
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    await mkdir(home, { mode: 0o700 });
    const image =
      isRoot() &&
      (await DiskImage.create(join(home, IMAGE), sizeBytes).catch((err: unknown) => {
        this.#deps.logger.warn({ err, volume: name }, 'a volume gets no disk image, so its size is polled');
        return rm(join(home, IMAGE), { force: true });
      }));
    if (image) this.#open.set(id, Promise.resolve(image));
    else await makeDataDirectory(join(home, 'data'));
    await writeDurably(join(home, 'unused'), '');
    if (mark !== undefined) await this.writeMark(volume, mark);
    await writeDurably(join(home, 'volume.json'), JSON.stringify({ tenant, name }));
    for (const parent of [this.directory, join(this.directory, '..')]) await syncDirectory(parent);
    this.ids.add(id);
  }

  /** @throws if the volume is missing or cannot be mounted */
  open(volume: Volume): Promise<VolumeStorage> {
    const opened = this.#open.get(volume.id) ?? this.#openStorage(volume);
    this.#open.set(volume.id, opened);
    opened.catch(() => this.#open.delete(volume.id));
    return opened;
  }

  /** @throws if the volume is missing or damaged */
  async survey(volume: Volume): Promise<Survey> {
    const home = join(this.directory, volume.id);
    const storage = await this.open(volume);
    const found = await stat(storage instanceof DiskImage ? join(home, IMAGE) : storage.source).catch(
      () => null,
    );
    if (found === null) throw missing(volume);
    if (storage instanceof PolledDirectory) return storage.survey(volume.sizeBytes);
    const errors = await readFile(`/sys/fs/ext4/${basename(storage.source)}/errors_count`, 'utf8').catch(
      () => 0,
    );
    if (Number(errors) > 0) throw new Error('its file system has errors');
    const { blocks, bfree, bavail, files, ffree } = await statfs(directoryOf(storage));
    const { isFull } = await storage.usage(volume.sizeBytes);
    const usedShare = Math.max((blocks - bfree) / (blocks - bfree + bavail), 1 - ffree / files);
    // The loop device sets the image's time with each write.
    return { usedShare: isFull ? 1 : usedShare, stamp: found.mtimeMs };
  }

  async readMark({ id }: Volume): Promise<number> {
    const path = join(this.directory, id, 'mark');
    const mark = existsSync(path) ? Number(await readFile(path, 'utf8')) : 0;
    return isValid(VolumeReport.properties.mark, mark) ? mark : 0;
  }

  async writeMark({ id }: Volume, mark: number): Promise<void> {
    if (!this.#removed.has(id)) await writeDurably(join(this.directory, id, 'mark'), `${mark}`);
  }

  wasUsed({ id }: Volume): boolean {
    return this.ids.has(id) && !existsSync(join(this.directory, id, 'unused'));
  }

  /** Whether `initialize` would copy a seed into it. Any files that it has are then from an interrupted copy. */
  async awaitsSeed(volume: Volume): Promise<boolean> {
    const home = join(this.directory, volume.id);
    if (existsSync(join(home, 'unused'))) return true;
    return (
      !existsSync(join(home, 'seeded')) && (await isEmpty(directoryOf(await this.open(volume)))) === true
    );
  }

  /**
   * Calls `fill` unless the volume was used before. After a crash in between, it is called again. The first seed with
   * files also fills a used volume that is empty, because a failed deploy of other code may have mounted it.
   * @param seed the directory that `fill` copies, or null if there is none yet. Without it, the volume is never seeded.
   */
  async initialize(volume: Volume, fill: () => Promise<void>, seed?: string | null): Promise<void> {
    const home = join(this.directory, volume.id);
    const unused = join(home, 'unused');
    const seeded = join(home, 'seeded');
    const isFirstSeed = seed && !existsSync(seeded) && (await isEmpty(seed)) === false;
    if (isFirstSeed && (await this.awaitsSeed(volume))) await writeDurably(unused, '');
    const fills = existsSync(unused);
    if (fills) await fill();
    if (isFirstSeed || seed === undefined) await writeDurably(seeded, '');
    if (!fills) return;
    await rm(unused);
    await syncDirectory(home);
  }

  /** Replaces an image by a larger copy, which unlike resize2fs is safe in a crash. Nobody may be using it. */
  async grow(volume: Volume, copy: (from: string, to: string) => Promise<void>): Promise<void> {
    const path = join(this.directory, volume.id, IMAGE);
    const { source } = await this.open(volume);
    if (!this.isImage(volume) || (await stat(path)).size >= volume.sizeBytes) return;
    await using cleanup = new AsyncDisposableStack();
    const draft = join(cleanup.adopt(await this.makeTemporary(volume.id), removeTree), IMAGE);
    const larger = await DiskImage.create(draft, volume.sizeBytes);
    await copy(source, larger.source).finally(() => larger.close());
    await renameDurably(draft, path).finally(() => this.close(volume.id));
  }

  async remove({ id }: Volume): Promise<void> {
    this.#removed.add(id);
    await this.close(id);
    await unmountIn(join(this.directory, id));
    await removeTree(join(this.directory, id));
    this.ids.delete(id);
  }

  async #removeTemporary(path: string): Promise<void> {
    const { signal } = this.#stopped;
    for (const name of await readdir(path).catch(() => [])) await unmountIn(join(path, name));
    await removeTree(path, signal).catch((err: unknown) => {
      if (!signal.aborted) this.#deps.logger.warn({ err }, 'temporary files of volumes could not be removed');
    });
  }

  async #openStorage(volume: Volume): Promise<VolumeStorage> {
    const home = join(this.directory, volume.id);
    if (this.#removed.has(volume.id)) throw missing(volume);
    if (this.isImage(volume)) return DiskImage.open(join(home, IMAGE));
    const source = join(home, 'data');
    if (!existsSync(source)) throw missing(volume);
    return new PolledDirectory(
      { name: volume.name, source },
      {
        count: () => countFiles(home),
        readSpace,
        onRoom: () => this.#deps.onRoom(volume),
        clock: this.#deps.clock,
      },
    );
  }

  async close(id: string): Promise<void> {
    const opened = this.#open.get(id);
    this.#open.delete(id);
    await (await opened?.catch(() => null))?.close();
  }
}

const missing = ({ id }: Volume): Error => new Error(`its files are missing from the node's volumes/${id}`);

/** The stamp is a checksum of the files' change times, so it does not depend on a clock that only advances. */
async function countFiles(home: string): ReturnType<PolledDirectoryDependencies['count']> {
  let stamp = 0;
  const onChangeTime = (seconds: number): void => {
    stamp = (stamp + Math.round(seconds * 1000)) % 2 ** 48;
  };
  const count = await measureTree(home, 'data', { files: null, ms: COUNT_LIMIT_MS }, { onChangeTime });
  return count && { ...count, stamp };
}

const directoryOf = (storage: VolumeStorage): string =>
  storage instanceof DiskImage ? storage.directory : storage.source;

/** Null if the directory cannot be read. */
async function isEmpty(path: string): Promise<boolean | null> {
  await using directory = await opendir(path).catch(() => null);
  return directory && (await directory.read()) === null;
}
