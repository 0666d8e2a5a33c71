/**
 * Preloaded into a daemon by `served-resctrl.ts`. It lists a directory in /proc/mounts as resctrl, and sends each file
 * operation below that directory to the test's emulator. The daemon itself is unchanged.
 */
import fs from 'node:fs';
import { request } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { json } from 'node:stream/consumers';
import type { Operation, Reply } from './served-resctrl.ts';

/** No real descriptor is this high. */
const FIRST_DESCRIPTOR = 2 ** 30;

type Callback = (error: unknown, value?: unknown) => void;

/** Replaces a function of a module. If `handle` returns undefined, the original is called instead. */
// biome-ignore lint/suspicious/noExplicitAny: the functions of node:fs have many overloads
function intercept(module: object, name: string, handle: (...args: any[]) => unknown): void {
  const original = Reflect.get(module, name);
  const apply = (target: () => unknown, self: unknown, args: unknown[]) =>
    handle(...args) ?? Reflect.apply(target, self, args);
  Reflect.set(module, name, new Proxy(original, { apply }));
}

function callBack(work: Promise<unknown>, callback: Callback): true {
  work.then((value) => callback(null, value), callback);
  return true;
}

function mount(root: string): void {
  const isInside = (path: unknown): path is string =>
    typeof path === 'string' && `${path}/`.startsWith(`${root}/`);

  async function send(name: Operation['name'], path: string, text = ''): Promise<unknown> {
    const operation: Operation = { name, path: path.slice(root.length + 1), text };
    const reply = (await new Promise<unknown>((resolve, reject) => {
      request({ socketPath: `${root}.socket`, method: 'POST' }, (response) => resolve(json(response)))
        .on('error', reject)
        .end(JSON.stringify(operation));
    })) as Reply;
    if (reply.code !== undefined) throw Object.assign(new Error(reply.code), { code: reply.code });
    return reply.value;
  }

  const { readFile } = fs.promises;
  intercept(fs.promises, 'readFile', (path) =>
    path === '/proc/mounts'
      ? readFile(path, 'utf8').then((text) => `resctrl ${root} resctrl rw 0 0\n${text}`)
      : undefined,
  );
  const operations = {
    readFile: 'read',
    access: 'read',
    readdir: 'list',
    mkdir: 'mkdir',
    rmdir: 'rmdir',
  } as const;
  for (const [name, operation] of Object.entries(operations))
    intercept(fs.promises, name, (path) => (isInside(path) ? send(operation, path) : undefined));

  const paths = new Map<number, string>();
  let next = FIRST_DESCRIPTOR;
  intercept(fs, 'open', (path, ...rest) => {
    if (!isInside(path)) return undefined;
    paths.set(next, path);
    return callBack(Promise.resolve(next++), rest.at(-1));
  });
  intercept(fs, 'write', (descriptor, bytes, ...rest) => {
    const path = paths.get(descriptor);
    if (path === undefined) return undefined;
    const written = send('write', path, String(bytes)).then(() => bytes.length);
    return callBack(written, rest.at(-1));
  });
  intercept(fs, 'close', (descriptor, callback) =>
    paths.delete(descriptor) ? callBack(Promise.resolve(), callback) : undefined,
  );
  syncBuiltinESMExports();
}

if (process.env.SERVED_RESCTRL !== undefined) mount(process.env.SERVED_RESCTRL);
