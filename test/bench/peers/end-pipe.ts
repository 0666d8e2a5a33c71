/**
 * Detects the end of a program through a named pipe. The clients of most other schedulers poll only every second or
 * two, and that interval would dominate the measurement. The pipe favours those schedulers, because their work after
 * the program's exit is not counted.
 */
import { execFileSync } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { constants, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Measure, measureOf, writeProgram } from './system.ts';

/** No scheduler is this slow, so after this time the program is assumed never to have run. */
const LOST_MS = 60_000;

/**
 * Returns a function that measures runs from their submission until the program writes to the pipe.
 * @param order submits a command to the scheduler, and may return before the command runs
 */
export async function measureByPipe(
  stack: AsyncDisposableStack,
  directory: string,
  order: (command: readonly string[]) => Promise<unknown>,
): Promise<Measure> {
  const program = await writeProgram(directory);
  const pipe = join(directory, 'ended');
  execFileSync('mkfifo', [pipe]);
  // The pipe is opened for writing too, so that the reader gets no end of file when a program closes it.
  const socket = new Socket({ fd: openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK), writable: false });
  stack.defer(() => void socket.destroy());
  const ends = new EventEmitter().setMaxListeners(0);
  createInterface({ input: socket }).on('line', (id) => ends.emit(id));
  let runs = 0;
  return measureOf(() => {
    const id = `run-${++runs}`;
    const signal = AbortSignal.timeout(LOST_MS);
    return Promise.all([once(ends, id, { signal }), order([program, id, pipe])]);
  });
}
