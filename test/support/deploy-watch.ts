/** A running `fsched deploy --watch`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE } from './daemon-process.ts';
import type { FunctionUser } from './function-user.ts';

export function startWatch(user: FunctionUser, path: string) {
  const child = spawn(process.execPath, [BUNDLE, 'deploy', path, '--watch'], {
    env: user.node.environment,
    cwd: user.directory,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const closed = once(child, 'close');
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].setEncoding('utf8').on('data', (text) => {
      output[stream] += text;
    });
  return {
    output,
    /** Saves a file as many editors do, by renaming a new file over the old one. */
    save(file: string, text: string) {
      user.write({ [`${file}~`]: text });
      renameSync(join(user.directory, `${file}~`), join(user.directory, file));
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGINT');
      await closed;
    },
  };
}
