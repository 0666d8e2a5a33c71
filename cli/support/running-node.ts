/** What the kernel tells of a node that runs: with what it was started, and where its log goes. */
import { execFile } from 'node:child_process';
import { open, readFile, readlink, stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { Command } from 'commander';
import { type NodeConfig, readHost } from '../../node/config/config.ts';
import { loadConfig } from '../../node/config/load.ts';
import { type NodeFlags, withNodeOptions } from '../commands/start.ts';
import { journalToNdjson } from '../journal.ts';

const LOG_BYTES = 2 * 1024 ** 2;
const LOG_LINES = '10000';
const JOURNAL_LIMIT_MS = 15_000;

export interface Started {
  readonly config: NodeConfig;
  readonly arguments: readonly string[];
  /** Values of its variables that are secrets themselves. */
  readonly secrets: readonly string[];
}

/** @throws where this user may not look, or the process is no "fsched start" */
export async function startedAs(pid: number): Promise<Started> {
  const [line, variables, workingDirectory] = await Promise.all([
    readFile(`/proc/${pid}/cmdline`, 'utf8'),
    readFile(`/proc/${pid}/environ`, 'utf8'),
    readlink(`/proc/${pid}/cwd`),
  ]);
  const words = line.split('\0').slice(0, -1);
  const given = words.slice(words.indexOf('start') + 1);
  const environment = Object.fromEntries(
    variables.split('\0').map((entry) => [entry.split('=', 1)[0] ?? '', entry.slice(entry.indexOf('=') + 1)]),
  );
  const command = withNodeOptions(new Command())
    .exitOverride()
    .configureOutput({ writeErr: () => {} });
  const flags = command.parse(given, { from: 'user' }).opts<NodeFlags>();
  const config = await loadConfig({ flags, environment, workingDirectory, host: readHost() });
  return { config, arguments: given, secrets: [environment.FSCHED_API_TOKEN ?? ''] };
}

/** The newest lines of what a node writes to its standard error. @throws a sentence where they can't be had */
export async function recentLog(pid: number | null): Promise<string> {
  if (pid === null) return journal(['--unit', 'fsched']);
  const place = await readlink(`/proc/${pid}/fd/2`);
  if (place.startsWith('socket:')) {
    // The unit's journal also shows why earlier processes ended.
    const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8');
    return journal(groups.includes('/system.slice/fsched.service') ? ['--unit', 'fsched'] : [`_PID=${pid}`]);
  }
  // By its descriptor, for the file may have another name by now.
  const log = `/proc/${pid}/fd/2`;
  if ((await stat(log)).isFile()) return tail(log);
  throw new Error(`the node logs to ${place}, which cannot be read back: attach the log yourself`);
}

async function journal(which: readonly string[]): Promise<string> {
  const options = ['--no-pager', '--quiet', '--output', 'cat', '--lines', LOG_LINES];
  const advice = 'attach the log yourself';
  const { stdout } = await promisify(execFile)('journalctl', [...which, ...options], {
    maxBuffer: 64 * 1024 ** 2,
    timeout: JOURNAL_LIMIT_MS,
  }).catch((cause: Error) => {
    throw new Error(`journalctl cannot read the log (${cause.message.split('\n')[0]}): ${advice}`);
  });
  if (stdout.trim() === '') throw new Error(`the journal has no entries for ${which.at(-1)}: ${advice}`);
  return journalToNdjson(stdout);
}

async function tail(path: string): Promise<string> {
  await using file = await open(path, 'r');
  const { size } = await file.stat();
  const from = Math.max(0, size - LOG_BYTES);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(size - from), 0, size - from, from);
  const text = buffer.toString('utf8', 0, bytesRead);
  // The first line is cut.
  return from === 0 ? text : text.slice(text.indexOf('\n') + 1);
}
