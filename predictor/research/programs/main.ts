/**
 * `npm run research -- programs [NAME...]`: measures the programs of catalogue.ts and replaces their rows in the data set.
 */

import { execFileSync } from 'node:child_process';
import { cp, mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { DEFAULT_GEOMETRY } from '../../curves/sidecar.ts';
import { measuredPart } from '../../onepass/calls.ts';
import { executeOnce } from '../../onepass/execute.ts';
import { findOnePass, type OnePassTool } from '../../onepass/tool.ts';
import { randomFrom } from '../../random.ts';
import { type CountedExecution, parseCounts } from '../dataset/counts-file.ts';
import { ENVIRONMENT } from '../dataset/measure.ts';
import { SCRATCH_PREFIX, VALGRIND } from '../dataset/toolchain.ts';
import { type OrdinaryProgram, PROGRAMS } from './catalogue.ts';

const HERE = import.meta.dirname;
const environment = {
  ...ENVIRONMENT,
  PERL_HASH_SEED: '0',
  OPENBLAS_NUM_THREADS: '1',
  OMP_NUM_THREADS: '1',
  GOMAXPROCS: '1',
  GODEBUG: 'asyncpreemptoff=1',
};

/** Generates the file `rows`, with `count` lines. Its word frequencies follow Zipf's law. */
function rowsOf(count: number): string {
  const random = randomFrom(1);
  const word = (): string =>
    (Math.imul(Math.floor(1e6 ** random()), 0x9e3779b1) >>> 0)
      .toString(26)
      .replace(/\d/g, (digit) => 'qrstuvwxyz'.charAt(Number(digit)));
  const row = (id: number): string => `${id} ${Math.floor(random() * id)} ${word()} ${word()} ${word()}\n`;
  return Array.from({ length: count }, (_, id) => row(id)).join('');
}

async function* measure(
  program: OrdinaryProgram,
  tool: OnePassTool,
  cwd: string,
): AsyncGenerator<CountedExecution> {
  const { name, install, input, sizes, argv } = program;
  const shell = (command: string) => execFileSync('sh', ['-c', command], { cwd, stdio: 'inherit' });
  await mkdir(cwd);
  if (install !== undefined) {
    await cp(join(HERE, '../../../examples', name), cwd, { recursive: true });
    for (const driver of ['call.py', 'call.mjs']) await cp(join(HERE, driver), join(cwd, driver));
    shell(install);
  }
  for (const inputSize of sizes) {
    await writeFile(join(cwd, 'rows'), rowsOf(inputSize));
    if (input !== undefined) shell(`${input} > input`);
    const words = argv.map((word) => word.replace('{size}', String(inputSize)));
    const { processes, ending, stderr } = await executeOnce(tool, words, {
      stacks: [DEFAULT_GEOMETRY],
      environment,
      cwd,
    });
    const subject = `${name} at input size ${inputSize}`;
    if (!processes.ok) throw new Error(`${subject}: ${processes.error}`);
    if (ending !== (name === 'diff' ? 1 : 0)) throw new Error(`${subject} ended with ${ending}: ${stderr}`);
    const [only, ...others] = measuredPart(processes.value).records;
    if (only === undefined || others.length > 0) throw new Error(`${subject} must be one process`);
    const { pid: _pid, command: _command, marker: _marker, ...counts } = only;
    // The footprint is that of the whole process, as a node records it.
    const lines = processes.value.reduce((sum, record) => sum + record.lines, 0);
    yield { name, inputSize, ...counts, lines };
  }
}

const names = process.argv.slice(2);
const unknown = names.find((name) => !PROGRAMS.some((program) => program.name === name));
if (unknown !== undefined) throw new Error(`${unknown} is not in predictor/research/programs/catalogue.ts`);
await using scratch = await mkdtempDisposable(SCRATCH_PREFIX);
const tool = await findOnePass(VALGRIND, scratch.path);
if (!tool.ok) throw new Error(`the valgrind tool is missing: ${tool.error}`);
for (const program of PROGRAMS.filter(({ name }) => names.length === 0 || names.includes(name))) {
  process.stderr.write(`${program.name}\n`);
  const measured = await Array.fromAsync(measure(program, tool.value, join(scratch.path, program.name)));
  const file = join(HERE, `../../data/programs-${program.split}.jsonl`);
  const others = parseCounts(await readFile(file, 'utf8')).filter(({ name }) => name !== program.name);
  const rows = [...others, ...measured].toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  await writeFile(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
}
