/** Starts a daemon of any commit, with only the flags that all of them accept. */
import { mkdir, writeFile } from 'node:fs/promises';
import { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

export async function startAny(
  program: string,
  dataDir: string,
  flags: readonly string[] = [],
): Promise<DaemonProcess & AsyncDisposable> {
  const node = new DaemonProcess('recorded', dataDir, ['--llc-geometry', '16x1MiB', ...flags]);
  node.bundle = program;
  // Early versions create no API token, but DaemonProcess reads one.
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  await writeFile(node.apiTokenFile, 'api-token-for-compatibility-tests-only\n', { mode: 0o600 });
  const stop = async (): Promise<void> => void (await node.kill('SIGKILL'));
  try {
    await node.start();
    await eventually('a live member', async () => (await node.get('/cluster')).json.members?.[0]?.alive);
  } catch (error) {
    await stop();
    throw error;
  }
  return Object.assign(node, { [Symbol.asyncDispose]: stop });
}
