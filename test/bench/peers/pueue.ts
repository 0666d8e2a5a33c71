/** pueue, whose daemon polls for work every 300 ms and writes its queue to a file without syncing it. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startServer, temporaryDirectory, untilReady } from '../processes.ts';
import { measureByPipe } from './end-pipe.ts';
import { AT_ONCE, type System } from './system.ts';
import { findProgram } from './tools.ts';

export const PUEUE: System = {
  name: 'pueue',
  missing: () =>
    findProgram('pueue') && findProgram('pueued')
      ? null
      : 'Install it into the PATH (cargo install pueue --locked).',
  async start(stack) {
    const directory = await temporaryDirectory(stack, 'pueue');
    const config = join(directory, 'pueue.yml');
    const shared = { pueue_directory: directory, runtime_directory: directory, use_unix_socket: true };
    // pueue expects a YAML configuration, and JSON is valid YAML.
    await writeFile(config, JSON.stringify({ shared }));
    const daemon = await startServer(stack, ['pueued', '--config', config]);
    const pueue = (...args: readonly string[]) =>
      promisify(execFile)('pueue', ['--config', config, ...args], { cwd: directory });
    await untilReady(daemon, () => pueue('parallel', String(AT_ONCE)));
    return measureByPipe(stack, directory, (command) => pueue('add', '--', ...command));
  },
};
