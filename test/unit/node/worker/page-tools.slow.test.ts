/** The real helpers, on a real process in a cgroup of plain files. The pages of a mapped file stand in for swap. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { PageTools } from '../../../../node/worker/exec/resident/page-tools.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { IS_EMULATED, LAUNCHER_PATH } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

const skip = IS_EMULATED && 'qemu does not pass these system calls on';
const TMPFS = 0x01021994;
const NEVER = new AbortController().signal;
/** It uses two pages of a file that lie far apart, and reserves a terabyte. A line drops them, or asks for them. */
const PROGRAM = `import ctypes, mmap, os, sys
STEP = 1024 * mmap.PAGESIZE
file = open(sys.argv[1], "w+b")
file.write(b"x" * 4 * STEP); file.flush(); os.fsync(file.fileno())
reserved = mmap.mmap(-1, 1 << 40, mmap.MAP_PRIVATE, 0)
pages = mmap.mmap(file.fileno(), 0)
pages.madvise(mmap.MADV_RANDOM)
def drop():
    pages.madvise(mmap.MADV_DONTNEED); os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
drop(); pages[STEP], pages[3 * STEP]
for line in sys.stdin:
    if line == "drop\\n": drop()
    found = ctypes.create_string_buffer(4096)
    ctypes.CDLL(None).mincore(ctypes.byref(ctypes.c_char.from_buffer(pages)), ctypes.c_size_t(4 * STEP), found)
    print(*[at for at, bits in enumerate(found.raw) if bits & 1], flush=True)
`;

function toolsFor(t: TestContext) {
  const warnings: unknown[] = [];
  const tools = new PageTools(LAUNCHER_PATH, {
    ...silentLogger,
    warn: (fields) => void warnings.push(fields),
  });
  t.after(() => tools.stop());
  return { tools, warnings };
}

test('the pages that a process has used are listed, and are read again by a prefetch', {
  skip:
    skip ||
    (process.geteuid?.() !== 0 && 'a prefetch needs CAP_SYS_NICE') ||
    (statfsSync(tmpdir()).type === TMPFS && 'the temporary directory is not on a disk'),
}, async (t) => {
  const child = spawn('python3', ['-c', PROGRAM, `${directoryWith(t)}/file`], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.after(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const inMemory = async (command = ''): Promise<string> => {
    child.stdin.write(`${command}\n`);
    return String((await lines.next()).value);
  };
  assert.equal(await inMemory(), '1024 3072');
  const { tools } = toolsFor(t);
  const group = directoryWith(t, { 'cgroup.procs': `${child.pid}\n`, 'memory.reclaim': '' });
  assert.equal((await tools.pageOut(group, false, NEVER, 'a'))?.length, 0);
  const list = (await tools.pageOut(group, true, NEVER, 'a')) ?? assert.fail();
  assert.equal(await inMemory('drop'), '');
  tools.prefetch(list);
  await eventually('the prefetch', async () => (await inMemory()) === '1024 3072');
});

test('a page-out that fails is logged, and one that is cancelled is not', { skip }, async (t) => {
  const { tools, warnings } = toolsFor(t);
  const withoutReclaim = directoryWith(t, { 'cgroup.procs': '' });
  assert.equal(await tools.pageOut(withoutReclaim, false, NEVER, 'a'), null);
  assert.match(JSON.stringify(warnings), /No such file/);
  const cancel = new AbortController();
  const group = directoryWith(t, { 'cgroup.procs': '', 'memory.reclaim': '' });
  const both = [
    tools.pageOut(group, false, cancel.signal, 'a'),
    tools.pageOut(group, false, cancel.signal, 'a'),
  ];
  await Promise.resolve();
  cancel.abort();
  assert.deepEqual(await Promise.all(both), [null, null]);
  assert.equal(warnings.length, 1);
});

test('tenants take turns at paging out', async () => {
  const tools = new PageTools('/bin/true', silentLogger);
  const order: string[] = [];
  await Promise.all(
    ['a', 'a.x', 'a.y', 'b'].map((tenant) =>
      tools.pageOut('/group', false, NEVER, tenant).then(() => order.push(tenant)),
    ),
  );
  assert.deepEqual(order, ['a', 'b', 'a.x', 'a.y']);
});
