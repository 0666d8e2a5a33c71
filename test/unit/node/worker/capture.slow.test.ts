/** Tests how a program's output is captured, and how the excess is discarded. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { listProcesses } from '../../../../node/base/os/procfs.ts';
import { Capture } from '../../../../node/worker/exec/spawn/capture.ts';
import { PipePool } from '../../../../node/worker/exec/spawn/pipe-pool.ts';
import { eventually } from '../../../support/eventually.ts';

const MIB = 1024 ** 2;
const LIMIT = 100_000;

/** Runs a shell script with its output on a real pipe, as for a run. */
async function withOutput<T>(
  source: string,
  isPipe: boolean,
  work: (capture: Capture, reader: Socket, exited: Promise<unknown[]>) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-capture-'));
  const pool = new PipePool(join(directory, 'pipes'));
  await pool.start();
  const pipe = await pool.take();
  assert.ok(pipe !== null);
  const child = spawn('sh', ['-c', source], { stdio: ['ignore', pipe.writeFd, 'ignore'] });
  closeSync(pipe.writeFd);
  try {
    const capture = new Capture(pipe.reader, LIMIT, isPipe ? pipe.readFd : null);
    return await work(capture, pipe.reader, once(child, 'exit'));
  } finally {
    child.kill('SIGKILL');
    pipe.reader.destroy();
    await pool.stop();
    await rm(directory, { recursive: true });
  }
}

/** Finds the `cat` processes that discard excess output. */
async function findDrainers(): Promise<number[]> {
  const children = ((await listProcesses(0))?.entries ?? []).filter(
    ({ parent, alive }) => parent === process.pid && alive,
  );
  const names = await Promise.all(
    children.map(({ pid }) => readFile(`/proc/${pid}/comm`, 'latin1').catch(() => '')),
  );
  return children.filter((_, index) => names[index] === 'cat\n').map(({ pid }) => pid);
}

test('output beyond the limit bypasses the event loop, and the program exits normally', () =>
  withOutput(`head -c ${200 * MIB} /dev/zero`, true, async (capture, reader, exited) => {
    assert.deepEqual(await exited, [0, null]);
    const { bytes, truncated } = await capture.drain(systemClock);
    assert.deepEqual([bytes.length, truncated], [LIMIT, true]);
    assert.ok(reader.bytesRead < MIB, `${reader.bytesRead} bytes were read here`);
    assert.deepEqual(await findDrainers(), []);
  }));

test('output beyond the limit is read to its end if the stream is not a pipe', () =>
  withOutput(`head -c ${20 * MIB} /dev/zero`, false, async (capture, reader, exited) => {
    assert.deepEqual(await exited, [0, null]);
    const { bytes, truncated } = await capture.drain(systemClock);
    assert.deepEqual([bytes.length, truncated, reader.bytesRead], [LIMIT, true, 20 * MIB]);
  }));

test('the program survives if the process that discards its output dies', () =>
  withOutput('yes & wait', true, async (capture, reader, exited) => {
    const [pid = 0] = await eventually('the drainer starts', async () => {
      const found = await findDrainers();
      return found.length > 0 && found;
    });
    process.kill(pid, 'SIGKILL');
    await eventually('this process reads again', async () => reader.bytesRead > MIB);
    assert.equal(await Promise.race([exited, null]), null, 'the program keeps running');
    assert.equal(capture.from(0).length, LIMIT);
    reader.destroy();
  }));

test('the process that discards output is stopped when the pipe is closed, even if a writer remains', () =>
  withOutput('yes', true, async (capture) => {
    await eventually('the drainer starts', async () => (await findDrainers()).length > 0);
    assert.equal((await capture.drain(systemClock)).truncated, true);
    await eventually('the drainer exits', async () => (await findDrainers()).length === 0);
  }));
