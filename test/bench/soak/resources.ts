/** Measures what each daemon holds, together with the processes below it. */
import { execFile } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import type { DaemonProcess } from '../../support/daemon-process.ts';

// A process can end at any point of a measurement.
const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
const list = (path: string): Promise<string[]> => readdir(path).catch(() => []);

async function treeOf(pid: number): Promise<number[]> {
  const threads = await list(`/proc/${pid}/task`);
  const lists = await Promise.all(threads.map((thread) => read(`/proc/${pid}/task/${thread}/children`)));
  const children = lists.join(' ').split(' ').filter(Boolean).map(Number);
  return [pid, ...(await Promise.all(children.map(treeOf))).flat()];
}

async function sumOver(pid: number, measure: (pid: number) => Promise<number>): Promise<number> {
  return (await Promise.all((await treeOf(pid)).map(measure))).reduce((sum, each) => sum + each, 0);
}

const residentMiB = async (pid: number): Promise<number> =>
  Number(/^VmRSS:\s+(\d+)/m.exec(await read(`/proc/${pid}/status`))?.[1] ?? 0) / 1024;

/** The MiB that a directory uses, under the name `.`, and that each of its subdirectories uses. */
export async function diskUse(directory: string): Promise<Map<string, number>> {
  // `du` fails if a file disappears during the scan, but still prints the total of the rest.
  const { stdout } = await promisify(execFile)('du', ['-k', '--max-depth=1'], { cwd: directory }).catch(
    (error: { stdout: string }) => error,
  );
  const rows = [...stdout.matchAll(/^(\d+)\t(.+)$/gm)];
  return new Map(rows.map(([, kiB, path = '']) => [basename(path), Number(kiB) / 1024]));
}

const MEASURES = {
  'daemon, MiB': ({ pid }) => residentMiB(pid),
  'all, MiB': ({ pid }) => sumOver(pid, residentMiB),
  descriptors: ({ pid }) => sumOver(pid, async (each) => (await list(`/proc/${each}/fd`)).length),
  processes: ({ pid }) => sumOver(pid, async () => 1),
  mounts: async ({ pid }) => (await read(`/proc/${pid}/mountinfo`)).split('\n').length - 1,
  'disk, MiB': async ({ dataDir }) => (await diskUse(dataDir)).get('.') ?? Number.NaN,
} satisfies Record<string, (node: DaemonProcess) => Promise<number>>;

export const RESOURCES = Object.keys(MEASURES) as (keyof typeof MEASURES)[];
/** One value for each node. */
export type Sample = Record<(typeof RESOURCES)[number], number[]>;

export async function sample(nodes: readonly DaemonProcess[]): Promise<Sample> {
  const measure = (name: keyof Sample) =>
    Promise.all(nodes.map((node) => (node.isUp ? MEASURES[name](node) : 0)));
  return Object.fromEntries(await Promise.all(RESOURCES.map(async (name) => [name, await measure(name)])));
}
