/**
 * HyperQueue's server and one worker, as its Python package starts them. The queue is kept in memory. The server
 * always listens on all addresses, so it runs in a network namespace that has only loopback.
 */
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { startServer, temporaryDirectory } from '../processes.ts';
import { measureByPipe } from './end-pipe.ts';
import { AT_ONCE, type System } from './system.ts';
import { CACHE, findProgram, isProgram, runStep } from './tools.ts';

const ENVIRONMENT = join(CACHE, 'hyperqueue');
const PYTHON = join(ENVIRONMENT, 'bin', 'python3');

export const HYPERQUEUE: System = {
  name: 'HyperQueue',
  missing() {
    if (!findProgram('bwrap')) return 'Install bubblewrap (apt-get install bubblewrap).';
    return isProgram(PYTHON) ? null : 'Get it from PyPI by --install (it needs python3 with venv).';
  },
  install() {
    runStep(['python3', '-m', 'venv', ENVIRONMENT]);
    runStep([PYTHON, '-m', 'pip', 'install', 'hyperqueue==0.27.0']);
  },
  async start(stack) {
    const directory = await temporaryDirectory(stack, 'hyperqueue');
    const network = ['bwrap', '--dev-bind', '/', '/', '--unshare-net', '--die-with-parent'];
    const script = join(import.meta.dirname, 'hyperqueue-client.py');
    const { stdin, stdout } = await startServer(
      stack,
      [...network, PYTHON, script, directory, String(AT_ONCE)],
      { stdio: ['pipe', 'pipe', 'ignore'], cwd: directory, env: { ...process.env, TMPDIR: directory } },
    );
    if (!stdin || !stdout) throw new Error('HyperQueue has no pipes');
    await once(createInterface({ input: stdout }), 'line', { signal: AbortSignal.timeout(60_000) });
    return measureByPipe(stack, directory, async (command) => stdin.write(`${JSON.stringify(command)}\n`));
  },
};
