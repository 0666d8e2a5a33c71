/**
 * `npm run research -- programs [NAME...]`: measures the programs of catalogue.ts and replaces their rows in the data set.
 */

import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import { measuredPart } from '../../../../predictor/onepass/calls.ts';
import { executeOnce } from '../../../../predictor/onepass/execute.ts';
import { findOnePass, type OnePassTool } from '../../../../predictor/onepass/tool.ts';
import { type CountedExecution, parseCounts } from '../dataset/counts-file.ts';
import { SCRATCH_PREFIX, VALGRIND } from '../dataset/toolchain.ts';
import { type OrdinaryProgram, PATTERNS, PROGRAMS } from './catalogue.ts';
import { commandsOf, environment } from './prepare.ts';

const HERE = import.meta.dirname;
const ALL = [...PROGRAMS, ...PATTERNS];

async function* measure(
  program: OrdinaryProgram,
  tool: OnePassTool,
  cwd: string,
): AsyncGenerator<CountedExecution> {
  const { name } = program;
  for await (const { inputSize, words } of commandsOf(program, cwd)) {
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
const unknown = names.find((name) => !ALL.some((program) => program.name === name));
if (unknown !== undefined) throw new Error(`${unknown} is not in catalogue.ts`);
await using scratch = await mkdtempDisposable(SCRATCH_PREFIX);
const tool = await findOnePass(VALGRIND, scratch.path);
if (!tool.ok) throw new Error(`the valgrind tool is missing: ${tool.error}`);
for (const program of ALL.filter(({ name }) => names.length === 0 || names.includes(name))) {
  process.stderr.write(`${program.name}\n`);
  const measured = await Array.fromAsync(measure(program, tool.value, join(scratch.path, program.name)));
  const file = join(HERE, `../../../../predictor/data/programs-${program.split}.jsonl`);
  const others = parseCounts(await readFile(file, 'utf8')).filter(({ name }) => name !== program.name);
  const rows = [...others, ...measured].toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  await writeFile(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
}
