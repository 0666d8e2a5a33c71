/**
 * `npm run research -- footprints [NAME...]`: runs the data set's programs natively, samples them as a node does, and
 * replaces their rows in `footprints.jsonl`. It needs two idle CPUs for about ten minutes.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, mkdtempDisposable, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { procPageTables } from '../../../../predictor/observed/page-tables.ts';
import { Sampling, sampleOfBriefProgram } from '../../../../predictor/observed/sampling.ts';
import { bytesOf, SETTLED_SAMPLES } from '../../../../predictor/observed/summary.ts';
import { randomFrom } from '../../../../predictor/random.ts';
import type { FootprintSample } from '../../../../protocols/schema/observation.ts';
import { readCatalogue } from '../dataset/catalogue.ts';
import { prepare, SCRATCH_PREFIX } from '../dataset/toolchain.ts';
import { isResident, PATTERNS, PROGRAMS } from '../programs/catalogue.ts';
import { commandsOf, environment } from '../programs/prepare.ts';
import { type SampledExecution, writeSamples } from './samples-file.ts';

const FUNCTIONS = join(import.meta.dirname, '../functions');
/** A node ends a sample after a few seconds, in which a typical function computes for about this long. */
const RESIDENT_MS = 300;
const MAX_ATTEMPTS = 8 * SETTLED_SAMPLES;
const random = randomFrom(1);

async function sample(pid: number, earlier: readonly FootprintSample[], end: Promise<unknown>) {
  const expectedBytes = bytesOf(earlier.at(-1) ?? { readings: [] });
  const sampling = new Sampling(
    { pid, wasSampled: false, expectedBytes },
    { tables: procPageTables, nowMs: () => performance.now() },
  );
  const isDue = () => Promise.race([sleep(Math.min(1000, sampling.waitMs), true), end.then(() => false)]);
  while (await isDue()) if (!sampling.poll()) break;
  return sampling.finish();
}

/** The minor faults of this process's ended children. */
const childFaults = async (): Promise<number> =>
  Number((await readFile('/proc/self/stat', 'utf8')).split(') ')[1]?.split(' ')[8]);

/** Each run gets one sample, from a random moment of the previous run's duration. */
async function sampleRuns(
  [command = '', ...args]: readonly string[],
  cwd: string,
): Promise<FootprintSample[]> {
  const samples: FootprintSample[] = [];
  let lastMs = 0;
  for (let attempt = 0; samples.length < SETTLED_SAMPLES; attempt++) {
    if (attempt === MAX_ATTEMPTS) throw new Error(`${command} ${args.join(' ')} could not be sampled`);
    const faults = await childFaults();
    const child = spawn(command, args, { cwd, env: environment, stdio: 'ignore' });
    const startMs = performance.now();
    const ended = once(child, 'exit').then(() => performance.now() - startMs);
    await sleep(random() * lastMs);
    const taken = await sample(child.pid ?? 0, samples, ended);
    lastMs = await ended;
    if (child.exitCode !== (command === 'diff' ? 1 : 0))
      throw new Error(`${command} ${args.join(' ')} failed`);
    const result = taken ?? sampleOfBriefProgram(lastMs, (await childFaults()) - faults);
    if (result !== null && attempt > 0) samples.push(result);
  }
  return samples;
}

async function sampleCalls(
  [command = '', ...args]: readonly string[],
  cwd: string,
): Promise<FootprintSample[]> {
  const env = { ...environment, ENDLESS: '1' };
  using child = spawn(command, args, { cwd, env, stdio: ['ignore', 'ignore', 'inherit', 'pipe'] });
  await once(child.stdio[3] as Readable, 'readable');
  const samples: FootprintSample[] = [];
  while (samples.length < SETTLED_SAMPLES) {
    await sleep(20 * random());
    const taken = await sample(child.pid ?? 0, samples, sleep(RESIDENT_MS));
    if (taken === null) throw new Error(`${command} ${args.join(' ')} could not be sampled`);
    samples.push(taken);
  }
  return samples;
}

const names = process.argv.slice(2);
const functions = await readCatalogue(FUNCTIONS);
const programs = [...PROGRAMS, ...PATTERNS];
const unknown = names.find((name) => ![...functions, ...programs].some((each) => each.name === name));
if (unknown !== undefined) throw new Error(`${unknown} is not in the data set`);
const isSelected = ({ name }: { readonly name: string }): boolean =>
  names.length === 0 || names.includes(name);
await using scratch = await mkdtempDisposable(SCRATCH_PREFIX);

for (const each of functions.filter(isSelected)) {
  const { name, interpreter, file } = await prepare(each, FUNCTIONS, scratch.path);
  process.stderr.write(`${name}\n`);
  // Outside the repository, a script's module type is the same as when its counts were measured.
  const copy = join(scratch.path, `${name}-copy`);
  await copyFile(file, copy);
  const rows: SampledExecution[] = [];
  for (const inputSize of each.sizes)
    rows.push({ name, inputSize, samples: await sampleRuns([...interpreter, copy, `${inputSize}`], '/') });
  await writeSamples(name, rows);
}
for (const program of programs.filter(isSelected)) {
  const { name } = program;
  const cwd = join(scratch.path, name);
  process.stderr.write(`${name}\n`);
  const rows: SampledExecution[] = [];
  for await (const { inputSize, words } of commandsOf(program, cwd))
    rows.push({
      name,
      inputSize,
      samples: await (isResident(program) ? sampleCalls : sampleRuns)(words, cwd),
    });
  await writeSamples(name, rows);
}
