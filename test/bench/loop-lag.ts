/** Measures the event-loop lag of daemons. The loop also sends heartbeats, so a long lag causes an election. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { DaemonProcess } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from './processes.ts';

/** Event-loop lag, in milliseconds. */
export interface Lag {
  readonly p99: number;
  readonly max: number;
}

/**
 * Instruments the daemons that start after this call. The returned function gives the worst lag of `nodes` since the
 * previous sample.
 */
export async function watchLag(
  stack: AsyncDisposableStack,
): Promise<(nodes: readonly DaemonProcess[]) => Promise<Lag>> {
  const directory = await temporaryDirectory(stack, 'lag');
  process.env.LAG_DIRECTORY = directory;
  process.env.NODE_OPTIONS = `--import ${pathToFileURL(join(import.meta.dirname, 'lag-probe.mjs'))}`;
  const lagOf = async ({ pid }: DaemonProcess): Promise<Lag> => {
    const file = join(directory, `${pid}.json`);
    await rm(file, { force: true });
    process.kill(pid, 'SIGUSR2');
    return eventually('a reading', async () => JSON.parse(await readFile(file, 'utf8')) as Lag);
  };
  return async (nodes) => {
    const lags = await Promise.all(nodes.map(lagOf));
    return { p99: Math.max(...lags.map((lag) => lag.p99)), max: Math.max(...lags.map((lag) => lag.max)) };
  };
}
