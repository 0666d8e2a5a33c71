/** Completes Node's asynchronous file operations at once, so that the speed of the real disk cannot reorder events. */
import fs from 'node:fs';
import { buffer } from 'node:stream/consumers';

type Operation = (...words: unknown[]) => unknown;
type Content = string | Uint8Array | AsyncIterable<Uint8Array>;

const BLOCK_BYTES = 4096;
const DISK_BYTES = 100 * 2 ** 30;

/** The free bytes of a simulated disk, by its directory. Other disks are a fifth full. */
export const freeBytes = new Map<string, number>();

const syncOf = (name: string): Operation | undefined => Reflect.get(fs, `${name}Sync`);
const bytesOf = async (content: Content) =>
  typeof content === 'string' || ArrayBuffer.isView(content) ? content : buffer(content);

function openHandle(path: string, flags: string | number = 'r', mode?: number) {
  // The ballast only takes up space, which is simulated.
  let fd = path.endsWith('/ballast') ? fs.openSync('/dev/null', 'w') : fs.openSync(path, flags, mode);
  const close = async () => {
    if (fd >= 0) fs.closeSync(fd);
    fd = -1;
  };
  const apply = (name: string, ...words: unknown[]) => syncOf(name)?.(fd, ...words);
  const method =
    (name: string) =>
    async (...words: unknown[]) =>
      apply(name, ...words);
  const closing = { read: fs.read, close: (_: number, done: () => void) => close().then(done) };
  return {
    fd,
    close,
    [Symbol.asyncDispose]: close,
    sync: async () => {},
    datasync: async () => {},
    stat: method('fstat'),
    chmod: method('fchmod'),
    truncate: method('ftruncate'),
    readFile: method('readFile'),
    read: async (...words: unknown[]) => ({ buffer: words[0], bytesRead: apply('read', ...words) }),
    write: async (...words: unknown[]) => ({ buffer: words[0], bytesWritten: apply('write', ...words) }),
    writeFile: async (content: Content) => apply('writeFile', await bytesOf(content)),
    createReadStream: (options: object) => fs.createReadStream('', { ...options, fd, fs: closing }),
  };
}

function openDirectory(path: string) {
  const entries = fs.readdirSync(path, { withFileTypes: true });
  return {
    read: async () => entries.shift() ?? null,
    async [Symbol.asyncDispose]() {},
    async *[Symbol.asyncIterator]() {
      yield* entries;
    },
  };
}

function statDisk(path: string) {
  fs.statSync(path);
  const [, free = 0.8 * DISK_BYTES] =
    [...freeBytes].find(([root]) => `${path}/`.startsWith(`${root}/`)) ?? [];
  const bavail = Math.floor(free / BLOCK_BYTES);
  return { bsize: BLOCK_BYTES, blocks: DISK_BYTES / BLOCK_BYTES, bfree: bavail, bavail, files: 0, ffree: 0 };
}

export function installFiles(): void {
  for (const name of Object.keys(fs.promises)) {
    const operation = name === 'glob' ? undefined : syncOf(name);
    if (operation) Reflect.set(fs.promises, name, async (...words: unknown[]) => operation(...words));
  }
  Object.assign(fs.promises, {
    open: async (...words: Parameters<typeof openHandle>) => openHandle(...words),
    opendir: async (path: string) => openDirectory(path),
    statfs: async (path: string) => statDisk(path),
    writeFile: async (path: string, content: Content, options?: object) =>
      fs.writeFileSync(path, await bytesOf(content), { ...options, flush: false }),
  });
  // File streams use these.
  for (const name of ['open', 'close', 'read', 'write', 'writev'])
    Reflect.set(fs, name, (...words: unknown[]) => {
      const done = words.pop() as Operation;
      try {
        process.nextTick(done, null, syncOf(name)?.(...words), words[1]);
      } catch (error) {
        process.nextTick(done, error);
      }
    });
}

/** Closes the files that crashed nodes have left open, and removes the directory. */
export function removeDisks(root: string): void {
  for (const fd of fs.readdirSync('/proc/self/fd')) {
    const link = `/proc/self/fd/${fd}`;
    if (fs.lstatSync(link, { throwIfNoEntry: false }) && fs.readlinkSync(link).startsWith(`${root}/`))
      fs.closeSync(Number(fd));
  }
  for (const path of freeBytes.keys()) if (path.startsWith(`${root}/`)) freeBytes.delete(path);
  fs.rmSync(root, { recursive: true, force: true });
}
