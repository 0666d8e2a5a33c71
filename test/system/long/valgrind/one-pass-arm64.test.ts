/** Runs the shipped arm64 valgrind tool under emulation, and checks its counts for an arm64 program. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { missesOfSize } from '../../../../predictor/onepass/counts.ts';
import { executeOnce } from '../../../../predictor/onepass/execute.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { compile, PROGRAMS } from '../../../support/c-programs.ts';
import { EMULATOR, whyNotEmulated } from '../../../support/qemu.ts';

const TOOL = join(import.meta.dirname, '../../../../dist/onepass/onepass-arm64-linux');
const KIB = 1024;

test('the arm64 valgrind tool counts the misses of an arm64 program', {
  skip: whyNotEmulated(TOOL, 'run cli/bin/get-valgrind.sh, and npm run build'),
}, async (t) => {
  const folder = directoryWith(t);
  const program = compile(PROGRAMS.sweep, folder, ['aarch64-linux-gnu-gcc', '-static']);
  const valgrind = join(folder, 'valgrind');
  // The valgrind launcher only selects the tool and passes its own path, so a script can replace it.
  const script = `#!/bin/sh\nVALGRIND_LAUNCHER=$0 exec ${EMULATOR} '${TOOL}' "$@"\n`;
  await writeFile(valgrind, script, { mode: 0o755 });
  const outcome = await executeOnce({ valgrind, folder, program: TOOL, others: [] }, [program, '700'], {
    environment: { PATH: process.env.PATH },
    signal: new AbortController().signal,
  });
  assert.ok(outcome.processes.ok, outcome.processes.ok ? '' : outcome.processes.error);
  const [counts, ...others] = outcome.processes.value;
  assert.ok(counts !== undefined && others.length === 0, outcome.stderr);
  const [large, small] = [2048, 512].map((kib) => missesOfSize(counts, kib * KIB) / (700 * 16));
  // The program makes twelve passes, and zeroing the memory may add one.
  assert.ok((large ?? 9) < 1.2 && (small ?? 0) > 11.5 && (small ?? 0) < 13.5, `${large} ${small}`);
});
