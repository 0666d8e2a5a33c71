import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { SamplerThread } from '../../../../../node/worker/observation/sampler-thread.ts';
import { procPageTables } from '../../../../../predictor/observed/page-tables.ts';
import { bytesOf } from '../../../../../predictor/observed/summary.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';

const REQUEST = { delayMs: 0, expectedBytes: 0, wasSampled: true };
const SCAN = `import os
parent = os.getpid()
if os.fork():
    os.wait()
unused, used = b"a" * (64 << 20), b"b" * (2 << 20)
print(flush=True)
while os.getppid() == parent:
    used.find(b"x")`;

test("a sample finds what a real child process loops over, although it fits in the CPU's TLB", async () => {
  using child = spawn('python3', ['-c', SCAN]);
  await once(child.stdout, 'data');
  await using sampler = new SamplerThread({ logger });
  const { sample, cpuMs, costMs } = await sampler.start({ ...REQUEST, pid: child.pid ?? 0 }).result;
  assert.ok(sample !== null && cpuMs >= 48 && costMs > 0);
  assert.ok(bytesOf(sample) >= 2 * MIB && bytesOf(sample) < 32 * MIB, JSON.stringify(sample));
  assert.ok((sample.earlierBytes ?? 0) > 64 * MIB);
});

test('a sample of a sleeping process ends on request, or with the thread, which then starts again', async () => {
  using child = spawn('sleep', ['300']);
  await using sampler = new SamplerThread({ logger });
  const request = { ...REQUEST, pid: child.pid ?? 0, delayMs: 300_000 };
  const lost = sampler.start(request);
  await sampler[Symbol.asyncDispose]();
  assert.equal((await lost.result).sample, null);
  const pending = sampler.start(request);
  pending.finish();
  assert.equal((await pending.result).sample, null);
});

test('a process that keeps its clear_refs open, as Boehm GC does, keeps its soft-dirty bits', async () => {
  using child = spawn('sh', ['-c', 'exec 7>/proc/self/clear_refs; echo; read a; exec 7>&-; echo; read a']);
  await once(child.stdout, 'data');
  assert.equal(procPageTables.reset(child.pid ?? 0, true), false);
  child.stdin.write('\n');
  await once(child.stdout, 'data');
  assert.equal(procPageTables.reset(child.pid ?? 0, true), true);
});

test('root does not reset the soft-dirty bits of a process whose files it cannot see', {
  skip: process.getuid?.() !== 0 && 'needs root',
}, () => {
  using child = spawn('sleep', ['300'], { uid: 12345, gid: 12345 });
  const module = import.meta.resolve('../../../../../predictor/observed/page-tables.ts');
  const script = `import('${module}').then(({ procPageTables: { reset } }) => console.log([false, true].map((flush) => reset(${child.pid}, flush)).join()))`;
  const printed = execFileSync('setpriv', [
    '--bounding-set=-sys_ptrace',
    '--inh-caps=-all',
    process.execPath,
    '-e',
    script,
  ]);
  assert.equal(String(printed), 'true,false\n');
});
