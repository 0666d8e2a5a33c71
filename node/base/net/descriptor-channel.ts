/**
 * Receives sockets from a process that is not a child of this one. Node documents no way to do that, so this uses its
 * IPC pipe directly.
 */
import { closeSync, openSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import { O_PATH } from '../os/open-files.ts';

export interface Handle {
  close(): void;
}

interface PipeBinding {
  readonly Pipe: new (type: number) => { pendingHandle?: Handle | undefined };
  readonly constants: { readonly IPC: number };
}

/**
 * Connects to a Unix socket. A failure is an `error` event.
 * @param onRead gets the length of each read into `buffer`, and the socket that came with its last message (unix(7))
 */
export function openDescriptorChannel(
  path: string,
  buffer: Buffer,
  onRead: (length: number, handle: Handle | undefined) => void,
): Socket {
  const binding = (process as unknown as { binding(name: string): PipeBinding }).binding('pipe_wrap');
  const pipe = new binding.Pipe(binding.constants.IPC);
  const callback = (length: number): boolean => {
    const handle = pipe.pendingHandle;
    pipe.pendingHandle = undefined;
    onRead(length, handle);
    return true;
  };
  const options = { handle: pipe, manualStart: true, onread: { buffer, callback } };
  const channel = new Socket(options as object as SocketConstructorOpts);
  try {
    // The path may be too long for a socket address. `connect` makes its system call at once.
    using pinned = new DisposableStack();
    channel.connect(`/proc/self/fd/${pinned.adopt(openSync(path, O_PATH), closeSync)}`);
  } catch (error) {
    channel.destroy(error as Error);
  }
  return channel;
}

/** Resolves with the one socket that the listener at `path` sends. */
export function receiveSocket(path: string): Promise<Handle> {
  return new Promise((resolve, reject) => {
    const channel = openDescriptorChannel(path, Buffer.allocUnsafe(4), (_length, handle) => {
      if (handle !== undefined) resolve(handle);
      channel.destroy();
    });
    channel.on('error', reject).on('close', () => reject(new Error('no socket has arrived')));
  });
}
