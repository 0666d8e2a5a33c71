/** The baseline for all schedulers: spawning the program directly. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../processes.ts';
import { AT_ONCE, type System, type Timing, writeProgram } from './system.ts';
import { findProgram } from './tools.ts';

function bare(name: string, interpreter: string, script: string, missing: () => string | null): System {
  return {
    name,
    missing,
    async start(stack) {
      const program = await writeProgram(await temporaryDirectory(stack, 'bare'));
      // A small separate process spawns the program, because a large process takes longer to fork.
      return async (runs, clients) => {
        const args = [join(import.meta.dirname, script), program, runs, Math.min(clients, AT_ONCE)];
        const { stdout } = await promisify(execFile)(interpreter, args.map(String));
        return JSON.parse(stdout) as Timing;
      };
    },
  };
}

export const NODE_SPAWN = bare('bare: spawn of Node', process.execPath, 'bare-spawn.mjs', () => null);

export const POSIX_SPAWN = bare('bare: posix_spawn', 'python3', 'bare-spawn.py', () =>
  findProgram('python3') ? null : 'Install Python 3 (apt-get install python3).',
);
