/** Reads a running node's arguments, environment and log destination from /proc. */
import { execFile } from 'node:child_process';
import { open, readFile, readlink, stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { Command } from 'commander';
import { type NodeConfig, readHost } from '../../node/daemon/config/config.ts';
import { loadConfig } from '../../node/daemon/config/load.ts';
import { type NodeFlags, withNodeOptions } from '../commands/start.ts';
import { journalToNdjson } from '../journal.ts';

const LOG_BYTES = 2 * 1024 ** 2;
const LOG_LINES = '10000';
const JOURNAL_LIMIT_MS = 15_000;

export interface Started {
  readonly config: NodeConfig;
  readonly arguments: readonly string[];
  /** The secret values in the node's environment variables. */
  readonly secrets: readonly string[];
}

/** Reads how a node was started. Throws if this user cannot inspect the process, or if it is not "fsched start". */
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

/** The latest lines of a node's standard error. @throws an error for the user if they are unavailable */
export async function recentLog(pid: number | null): Promise<string> {
  if (pid === null) return journal(['--unit', 'fsched']);
  const place = await readlink(`/proc/${pid}/fd/2`);
  if (place.startsWith('socket:')) {
    // Prefer the systemd unit's journal to this process's, because it also shows why earlier daemon processes ended.
    const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8');
    return journal(groups.includes('/system.slice/fsched.service') ? ['--unit', 'fsched'] : [`_PID=${pid}`]);
  }
  // Open the log through its descriptor, because the file may have been renamed.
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
  // Drop the first line, which is incomplete.
  return from === 0 ? text : text.slice(text.indexOf('\n') + 1);
}
