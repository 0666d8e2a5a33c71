/**
 * `exhausted.slow.test.ts` starts this script with a low descriptor limit. It uses up all descriptors, performs one
 * operation and prints the result. An unhandled rejection ends it, as it would end a daemon.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as breathe } from 'node:timers/promises';
import { DirectoryFlock } from '../../../../node/base/os/flock.ts';
import { measureTree } from '../../../../node/worker/quota/disk-usage.ts';
import { RunUsageMeter } from '../../../../node/worker/quota/run-usage.ts';

const directory = await mkdtemp(join(tmpdir(), 'fsched-exhausted-'));
await mkdir(join(directory, 'run'));
const run = { name: 'run', pid: process.pid, uid: 1, reachesShared: true, readWrittenBytes: () => 0 };
const shared = { of: () => ({ bytes: 0, files: 0 }) };
const meter = new RunUsageMeter({ files: null }, { shared });

async function countRun(): Promise<unknown> {
  let counted: unknown = 'nothing';
  await meter.measure(directory, [run], (_name, usage) => {
    counted = usage;
  });
  return counted;
}

const operations: Record<string, () => Promise<unknown>> = {
  usage: () => measureTree(directory, 'run', { files: null, ms: 10_000 }),
  census: countRun,
  lock: () => new DirectoryFlock({ directory }).acquire(),
};

/** Returns the result of an operation, or its error message. */
async function attempt(operation: () => Promise<unknown>): Promise<unknown> {
  return operation().catch((error: Error) => error.message);
}

const [, , name = ''] = process.argv;
const operation = operations[name];
if (operation === undefined) throw new Error(`there is no operation ${name}`);
// Start one process first, because Node loads more code at the first spawn.
await once(spawn('/bin/true'), 'close');
const taken: number[] = [];
try {
  for (;;) taken.push(openSync('/dev/null', 'r'));
} catch {
  // All descriptors are in use.
}
const without = await attempt(operation);
for (let turn = 0; turn < 20; turn++) await breathe();
for (const fd of taken) closeSync(fd);
await rm(directory, { recursive: true });
process.stdout.write(JSON.stringify({ without }));
process.exit();
