/** The daemon's ends of the four pipes of a resident process. No other process relays their data. */

import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Clock } from '../../../base/lib/ports.ts';
import { O_PATH } from '../../../base/os/open-files.ts';
import type { PipeReference, ProcessListener } from '../../process/process-port.ts';

const CHUNK_BYTES = 65_536;
/**
 * The default of /proc/sys/fs/pipe-max-size. At most this much is drained at once, because the process may keep
 * writing.
 */
const MAX_PIPE_BYTES = 1024 ** 2;
/**
 * Reads are synchronous, so all processes share these buffers. Output needs a separate buffer, because the output
 * pipes are drained while a response is being handled.
 */
const BUFFERS = { response: Buffer.allocUnsafe(CHUNK_BYTES), output: Buffer.allocUnsafe(CHUNK_BYTES) };
/**
 * Reading from a pipe is paused when it takes more than `share` of the event loop's time, plus a burst of `burstMs`.
 */
const THROTTLE = { share: 0.25, burstMs: 10, copiedBytesPerMs: 2 * 1024 ** 2 };

/**
 * Reads without blocking, and returns 0 if the pipe is empty. An empty pipe is the usual case, so stack traces are
 * turned off: building one for EAGAIN would be most of the cost.
 */
function readNow(fd: number, buffer: Buffer): number {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return readSync(fd, buffer, 0, buffer.length, null);
  } catch {
    return 0;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

function drain(fd: number, buffer: Buffer, onData?: (bytes: Buffer) => void): number {
  let total = 0;
  for (let length = buffer.length; length === buffer.length && total < MAX_PIPE_BYTES; total += length) {
    length = readNow(fd, buffer);
    if (length > 0) onData?.(buffer.subarray(0, length));
  }
  return total;
}

const openForReading = (path: string): number => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);

/** `onread` bypasses the stream's buffer, so synchronous and asynchronous reads stay in order. */
function openReader(path: string, buffer: Buffer, onData: (bytes: Buffer) => void, clock: Clock) {
  const fd = openForReading(path);
  let paidAtMs = 0;
  let isLent = false;
  /** Whether the pipe's consumer has enough for now. */
  let isHeld = false;
  /**
   * The pipe counts as throttled until this time. The time is later than the end of the pause, because polling does
   * not resume immediately.
   */
  let throttledUntilMs = 0;
  const callback = (length: number): boolean => {
    const startedAtMs = clock.monotonicMs();
    onData(buffer.subarray(0, length));
    // Cap the measured time, so that the process is not penalized for long if the daemon was descheduled during the
    // callback.
    const costMs =
      Math.min(THROTTLE.burstMs / 2, clock.monotonicMs() - startedAtMs) + length / THROTTLE.copiedBytesPerMs;
    paidAtMs = Math.max(paidAtMs, startedAtMs) + costMs / THROTTLE.share;
    const pauseMs = paidAtMs - startedAtMs - THROTTLE.burstMs / THROTTLE.share;
    if (pauseMs <= 0) return true;
    throttledUntilMs = Number.POSITIVE_INFINITY;
    clock.after(pauseMs, () => {
      throttledUntilMs = clock.monotonicMs() + THROTTLE.burstMs;
      if (!isLent && !isHeld) socket.resume();
    });
    return false;
  };
  const options = { fd, readable: true, writable: false, onread: { buffer, callback } };
  const socket = new Socket(options).on('error', () => undefined);
  return {
    fd,
    socket,
    isUnpolled: (): boolean => isHeld || clock.monotonicMs() < throttledUntilMs,
    pause(): void {
      isHeld = true;
      socket.pause();
    },
    resume(): void {
      isHeld = false;
      if (isLent || throttledUntilMs === Number.POSITIVE_INFINITY) return;
      throttledUntilMs = clock.monotonicMs() + THROTTLE.burstMs;
      socket.resume();
    },
    drain(): void {
      if (!socket.destroyed && !isLent) drain(fd, buffer, onData);
    },
    setLent(value: boolean): void {
      isLent = value;
      if (isLent) socket.pause();
      else socket.resume();
    },
    [Symbol.dispose]: (): void => void socket.destroy(),
  };
}

export type ResidentPipes = ReturnType<typeof openPipes>;

/**
 * Opens the daemon's ends of the four pipes.
 * @throws if the daemon is out of descriptors
 */
export function openPipes(paths: readonly string[], listener: ProcessListener, clock: Clock) {
  const [callsPath = '', responsesPath = '', stdoutPath = '', stderrPath = ''] = paths;
  using opening = new DisposableStack();
  // The daemon also opens the read end of the call pipe, to tell whether a process read its call before it died.
  const unread = opening.adopt(openForReading(callsPath), closeSync);
  const fd = openSync(callsPath, constants.O_WRONLY | constants.O_NONBLOCK);
  const calls = new Socket({ fd, readable: false, writable: true }).on('error', () => undefined);
  opening.defer(() => void calls.destroy());
  const responses = opening.use(
    openReader(responsesPath, BUFFERS.response, (bytes) => listener.onResponse(bytes), clock),
  );
  const stdout = opening.use(
    openReader(stdoutPath, BUFFERS.output, (bytes) => listener.onOutput('stdout', bytes), clock),
  );
  const stderr = opening.use(
    openReader(stderrPath, BUFFERS.output, (bytes) => listener.onOutput('stderr', bytes), clock),
  );
  const opened = opening.move();
  const readers = [responses, stdout, stderr];
  let isLent = false;
  const setLent = (value: boolean): void => {
    isLent = value;
    for (const reader of readers) reader.setLent(value);
  };
  const drainOutput = (): void => {
    stdout.drain();
    stderr.drain();
  };
  const hasUnwritten = (): boolean => calls.writableLength > 0;
  let references: PipeReference[] | undefined;
  return {
    sources: { responses, stdout, stderr },
    send: (frame: Buffer): void => void calls.write(frame),
    drainOutput,
    /** Reads only the pipes that the event loop is not polling. */
    drainUnpolledOutput(): void {
      if (stdout.isUnpolled()) stdout.drain();
      if (stderr.isUnpolled()) stderr.drain();
    },
    lend(): PipeReference[] | null {
      if (calls.destroyed || hasUnwritten() || readers.some(({ socket }) => socket.destroyed)) return null;
      setLent(true);
      references ??= [unread, ...readers.map((reader) => reader.fd)].map((each) => ({
        fd: each,
        inode: inodeOf(each),
      }));
      return references;
    },

    takeBack: (): void => setLent(false),
    /**
     * Closes the pipes; call it only once. Delivers the remaining data, and returns the number of bytes that the
     * process did not read.
     */
    close(): number {
      using _ = opened;
      responses.drain();
      drainOutput();
      return isLent ? 0 : drain(unread, BUFFERS.output);
    },
  };
}

function inodeOf(fd: number): string {
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return `${dev}:${ino}`;
}

/**
 * Opens the pipes of a handler that the daemon has lent to this gateway process. @throws if the daemon has closed them
 * since
 */
export function openLentPipes(
  daemonPid: number,
  references: readonly PipeReference[],
  listener: ProcessListener,
  clock: Clock,
): ResidentPipes {
  using pinned = new DisposableStack();
  const paths = references.map(({ fd, inode }) => {
    const own = pinned.adopt(openSync(`/proc/${daemonPid}/fd/${fd}`, O_PATH), closeSync);
    if (inodeOf(own) !== inode) throw new Error(`descriptor ${fd} of the daemon is no longer the lent pipe`);
    return `/proc/self/fd/${own}`;
  });
  return openPipes(paths, listener, clock);
}
