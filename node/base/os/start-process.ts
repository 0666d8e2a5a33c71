/**
 * Starts child processes, and reports all three kinds of `spawn` failure in the same way. When memory runs out,
 * `spawn` throws. Otherwise `spawn` returns a child without a pid, which emits `error` later. That child has no
 * streams if descriptors ran out, and has streams if the program does not exist.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';

/**
 * Resolves with a running child, or with the error. The promise resolves before the child emits any event.
 * @param start calls `spawn`
 */
export async function startProcess<Child extends ChildProcess>(
  start: () => Child,
): Promise<Outcome<Child & { readonly pid: number }, Error>> {
  try {
    const child = start();
    if (isRunning(child)) return succeed(child);
    const [error] = await once(child, 'error');
    return fail(error);
  } catch (error) {
    return fail(error instanceof Error ? error : new Error(String(error)));
  }
}

const isRunning = <Child extends ChildProcess>(child: Child): child is Child & { readonly pid: number } =>
  child.pid !== undefined;
