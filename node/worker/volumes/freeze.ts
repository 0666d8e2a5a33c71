/** Holds programs still while their files are copied. `../launcher/freeze.c` says how. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { startProcess } from '../../base/os/start-process.ts';
import { rootOf } from '../quota/tree-root.ts';

/**
 * Runs `work` while no thread of the programs runs.
 * @throws unless the programs stood still from before `work` began until after it ended
 */
export type WhileFrozen = (pids: readonly number[], work: () => Promise<void>) => Promise<void>;

export const freezeWith =
  (launcherPath: string): WhileFrozen =>
  async (pids, work) => {
    if (pids.length === 0) return work();
    const words = pids.flatMap((pid) => {
      const init = rootOf(pid);
      if (init.isMember) throw new Error('a process of the function was ending');
      return [`${init.pid}`, `${pid}`];
    });
    const started = await startProcess(() => spawn(launcherPath, ['--freeze', ...words], { env: {} }));
    if (!started.ok) throw started.error;
    const helper = started.value;
    helper.stdin.on('error', () => undefined);
    const exited = once(helper, 'exit');
    const complaint = text(helper.stderr);
    const isHeld = await Promise.race([
      once(helper.stdout, 'data').then(() => true),
      exited.then(() => false),
    ]);
    try {
      if (isHeld) await work();
    } finally {
      helper.stdin.end();
    }
    const [status] = await exited;
    if (!isHeld || status !== 0)
      throw new Error(
        `its function could not be frozen: ${(await complaint).trim() || 'a thread did not stop'}`,
      );
  };
