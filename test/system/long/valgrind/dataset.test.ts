/**
 * Tests the measurements for the data set. They need valgrind. Reproducing the committed numbers also needs the same
 * tools that produced them.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { parseCurves } from '../../../../predictor/curves/csv.ts';
import { findOnePass, type OnePassTool } from '../../../../predictor/onepass/tool.ts';
import { readCatalogue } from '../../../bench/research/dataset/catalogue.ts';
import type { Tools } from '../../../bench/research/dataset/curve-files.ts';
import { curveOf } from '../../../bench/research/dataset/curve-of.ts';
import { generate } from '../../../bench/research/dataset/generate.ts';
import { measure } from '../../../bench/research/dataset/measure.ts';
import { MeasuredCache } from '../../../bench/research/dataset/measured-cache.ts';
import {
  findTools,
  type Program,
  prepare,
  SCRATCH_PREFIX,
  VALGRIND,
} from '../../../bench/research/dataset/toolchain.ts';

const FUNCTIONS = resolve(import.meta.dirname, '../../../bench/research/functions');
const DATA = resolve(import.meta.dirname, '../../../../predictor/data');
const NO_TOOLS: Tools = { valgrind: '', onepass: '', gcc: '', python: '', node: '', libc: '', cpu: '' };

const here = await findTools().catch((error: Error) => error.message);
const missing = typeof here === 'string' && here;

async function otherTools(): Promise<string | false> {
  if (typeof here === 'string') return here;
  const then = JSON.parse(await readFile(join(DATA, 'curves.json'), 'utf8')).tools as Tools;
  // A change to fsched's one-pass tool must not change the counts, so such a change does not skip the test.
  return (
    !isDeepStrictEqual({ ...then, onepass: here.onepass }, here) &&
    `measured by ${JSON.stringify(then)}, here are ${JSON.stringify(here)}`
  );
}

let folder = '';
let tool: OnePassTool = { valgrind: '', folder: '', program: '', others: [] };
before(async () => {
  folder = await mkdtemp(SCRATCH_PREFIX);
  const found = missing === false ? await findOnePass(VALGRIND, folder) : null;
  if (found?.ok) tool = found.value;
});
after(() => rm(folder, { recursive: true }));

const signal = new AbortController().signal;

async function script(name: string, text: string): Promise<Program> {
  const file = join(folder, name);
  await writeFile(file, text);
  return { name, file, interpreter: ['/bin/sh'], hash: name };
}

const measured = (program: Program, within = signal) =>
  measure({ program, inputSize: 5 }, { tool, scratch: folder, signal: within, niceness: 0 });

describe('an execution', { skip: missing }, () => {
  test('the error for a failing program names the program and its input size', async () => {
    const fails = await script('fails', 'echo no such thing >&2; exit 3');
    await assert.rejects(measured(fails), /^Error: fails at input size 5 ended with 3: no such thing$/);
    const killed = await script('killed', 'kill -9 $$');
    await assert.rejects(measured(killed), /killed at input size 5 ended with SIGKILL/);
  });

  test('a data set program must print one line and be a single process', async () => {
    await assert.rejects(measured(await script('chatty', 'echo 1; echo 2')), /has to print one line/);
    await assert.rejects(measured(await script('many', '/bin/echo 1; true')), /has to be one process/);
  });

  test('a measurement stops at once when it is interrupted', async () => {
    const abort = new AbortController();
    const slow = measured(await script('slow', 'while true; do :; done'), abort.signal);
    setTimeout(() => abort.abort(new Error('enough')), 300);
    await assert.rejects(slow, /^Error: enough$/);
  });
});

describe('all executions', () => {
  const options = () => ({ tool, jobs: 2, scratch: folder, signal });

  test('data set generation skips executions that have already finished', async () => {
    const cache = new MeasuredCache({ folder: join(folder, 'cache') }, { tools: NO_TOOLS });
    const program: Program = { name: 'known', file: '/nonexistent', interpreter: [], hash: '1' };
    const nothing = { hits: [], first: 0 };
    const counts = {
      ...({ format: 1 } as const),
      instructions: 1000,
      accesses: 100,
      codeMisses: 3,
      dataMisses: 7,
      lines: 5,
      stacks: [{ sets: 64, depth: 128, hits: [5, 1, 1], misses: 1 }],
      streamed: nothing,
      scattered: { hits: [], first: 2 },
    } as const;
    const execution = { program, inputSize: 7 };
    await cache.write(execution, counts);
    const told: string[] = [];
    const dependencies = { cache, progress: (_: unknown, from: string) => told.push(from) };
    const [only] = await generate([execution], options(), dependencies);
    assert.deepEqual([told, only], [['cache'], { ...execution, counts }]);
    const points = [1, 2, 3].map((ways) => ({ ways, seconds: 1300e-9 }));
    const curve = curveOf(execution, counts, { ways: 3, wayBytes: 4096 });
    const beyond = [4, 5, 6, 8, 9, 11, 12].map((ways) => ({ ways, seconds: 1300e-9 }));
    assert.deepEqual(curve, { name: 'known', inputSize: 7, points, beyond, pages: 1 });
    assert.equal(await cache.read({ program: { ...program, hash: '2' }, inputSize: 7 }), null);
  });

  test('data set generation stops at the first failure', { skip: missing }, async () => {
    const cache = new MeasuredCache({ folder: join(folder, 'cache') }, { tools: NO_TOOLS });
    const program = await script('broken', 'exit 1');
    const all = generate([{ program, inputSize: 7 }], options(), { cache, progress: () => {} });
    await assert.rejects(all, /^Error: broken at input size 7 ended with 1/);
  });
});

describe('the committed numbers', { skip: await otherTools() }, () => {
  for (const name of ['hash_join', 'sha256_hash', 'quick_sort']) {
    test(`the committed measurements of ${name} can be reproduced`, async () => {
      const [csv, sidecar] = await Promise.all(
        ['csv', 'json'].map((extension) => readFile(join(DATA, `curves.${extension}`), 'utf8')),
      );
      const table = parseCurves(csv ?? '', sidecar ?? '');
      const each = (await readCatalogue(FUNCTIONS)).find((candidate) => candidate.name === name);
      assert.ok(table.ok && each);
      const curve = table.value.curves.find((candidate) => candidate.name === name);
      assert.ok(curve);
      const program = await prepare(each, FUNCTIONS, folder);
      const execution = { program, inputSize: curve.inputSize };
      const counts = await measure(execution, { tool, scratch: folder, signal });
      const again = curveOf(execution, counts, table.value.geometry);
      // Python looks up its script's owner and modification time, and the instruction count depends on the digits of
      // those values. Python programs therefore get a tolerance.
      const tolerance = each.language === 'python' ? 1e-3 : 1e-9;
      assert.equal(again.points.length, curve.points.length);
      for (const [at, { seconds }] of again.points.entries()) {
        const known: number = curve.points[at]?.seconds ?? 0;
        assert.ok(
          Math.abs(seconds / known - 1) <= tolerance,
          `with ${at + 1} ways: ${seconds}, not ${known}`,
        );
      }
    });
  }
});

test('the error for a missing tool names the tools that the data set needs', {
  skip: !missing && 'all are there',
}, async () => {
  await assert.rejects(findTools(), /the dataset needs valgrind, gcc and/);
});
