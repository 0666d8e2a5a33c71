/** `npm run research -- dataset`: measures the representative functions and writes `predictor/data/`. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { availableParallelism, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import { findOnePass } from '../../../../predictor/onepass/tool.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import { type CatalogueFunction, readCatalogue } from './catalogue.ts';
import { formatCounts } from './counts-file.ts';
import { formatCurves, formatSidecar } from './curve-files.ts';
import { curveOf } from './curve-of.ts';
import { generate } from './generate.ts';
import { ENVIRONMENT } from './measure.ts';
import { MeasuredCache } from './measured-cache.ts';
import { type DatasetOptions, parseOptions, USAGE } from './options.ts';
import { progressLine } from './progress.ts';
import {
  findTools,
  GCC_FLAGS,
  NODE_FLAGS,
  PYTHON,
  PYTHON_FLAGS,
  prepare,
  SCRATCH_PREFIX,
  VALGRIND,
} from './toolchain.ts';

const FUNCTIONS = resolve(import.meta.dirname, '../functions');
const DATA = resolve(import.meta.dirname, '../../../../predictor/data');

const TABLES: readonly { readonly name: string; readonly geometry: CacheGeometry }[] = [
  { name: 'curves', geometry: DEFAULT_GEOMETRY },
  { name: 'curves-12x256k', geometry: { ways: 12, wayBytes: 256 * 1024 } },
];

const RECIPE = {
  compiler: ['gcc', ...GCC_FLAGS, '-o', 'NAME', 'NAME.c', '-lm'].join(' '),
  interpreters: {
    python: [PYTHON, ...PYTHON_FLAGS].join(' '),
    javascript: ['node', ...NODE_FLAGS].join(' '),
  },
  command: 'cd / && [INTERPRETER] /dev/fd/3 INPUT_SIZE 3<PROGRAM',
  environment: ENVIRONMENT,
};

async function writeDataset({ only, out, jobs }: DatasetOptions, signal: AbortSignal): Promise<void> {
  const functions = await chosen(only);
  const tools = await findTools();
  const folder = join(tmpdir(), `fsched-dataset-cache-${process.getuid?.()}`);
  const cache = new MeasuredCache({ folder }, { tools });
  const scratch = await mkdtemp(SCRATCH_PREFIX);
  try {
    const tool = await findOnePass(VALGRIND, scratch);
    if (!tool.ok) throw new Error(`valgrind's tool is missing: ${tool.error}`);
    const programs = await Promise.all(functions.map((each) => prepare(each, FUNCTIONS, scratch)));
    const executions = programs.flatMap((program, i) =>
      (functions[i]?.sizes ?? []).map((inputSize) => ({ program, inputSize })),
    );
    const progress = progressOf(executions.length);
    const options = { tool: tool.value, jobs, scratch, signal };
    const measured = await generate(executions, options, { cache, progress });
    const sources = Object.fromEntries(programs.map(({ name, hash }) => [name, hash]));
    await mkdir(out, { recursive: true });
    for (const { name, geometry } of TABLES) {
      const curves = { geometry, curves: measured.map((each) => curveOf(each, each.counts, geometry)) };
      await writeFile(join(out, `${name}.csv`), formatCurves(curves));
      await writeFile(join(out, `${name}.json`), formatSidecar(curves, { tools, recipe: RECIPE, sources }));
    }
    await writeFile(join(out, 'counts.jsonl'), formatCounts(measured));
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

const progressOf = (total: number) =>
  progressLine(
    { total },
    {
      write: (text) => process.stderr.write(text),
      now: () => Number(process.hrtime.bigint() / 1_000_000n),
    },
  );

async function chosen(only: readonly string[] | null): Promise<readonly CatalogueFunction[]> {
  const all = await readCatalogue(FUNCTIONS);
  const unknown = only?.find((name) => !all.some((each) => each.name === name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the catalogue has no such function`);
  return all.filter(({ name }) => only === null || only.includes(name));
}

async function main(): Promise<void> {
  const options = parseOptions(process.argv.slice(2), { out: DATA, jobs: availableParallelism() });
  if (options === 'help') {
    process.stdout.write(`${USAGE}\n`);
    return;
  }
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    // Handle only the first signal, so that a second signal ends the process immediately.
    process.once(name, () =>
      interrupt.abort(new Error('interrupted; what is measured is kept for the next run')),
    );
  }
  await writeDataset(options, interrupt.signal);
}

try {
  await main();
} catch (error) {
  process.stderr.write(`\n${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}
