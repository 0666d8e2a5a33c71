/**
 * Runs every command of `docs/internals/benchmarks.md` in turn, and saves the output of each:
 *
 *     npm run bench -- all --trace FILE --curves FILE [--into DIRECTORY] [--only PATTERN] [--skip PATTERN]
 *
 * It needs root and an idle machine. A command whose output is already in `--into` is not repeated, so an interrupted
 * run can continue. The default directory is named after the commit. The exit status is 1 if a command failed.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { argumentsOf, measurementsOf } from './all-commands.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { trace: text, curves: text, into: text, only: text, skip: text } });
const commit = (): string => execFileSync('git', ['describe', '--always', '--dirty']).toString().trim();
const directory = values.into ?? join('bench-results', commit());

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function plan(): { command: string; log: string; args: string[] }[] {
  try {
    return measurementsOf(readFileSync('docs/internals/benchmarks.md', 'utf8'))
      .filter(({ command }) => new RegExp(values.only ?? '').test(command))
      .filter(({ command }) => values.skip === undefined || !new RegExp(values.skip).test(command))
      .map(({ command, name }) => ({
        command,
        log: join(directory, `${name}.log`),
        args: argumentsOf(command, values),
      }));
  } catch (error) {
    return refuse((error as Error).message);
  }
}

for (const file of [values.trace, values.curves])
  if (file !== undefined && !existsSync(file)) refuse(`${file} does not exist`);
const steps = plan();
if (steps.length === 0) refuse('no command of the page matches --only and --skip');
mkdirSync(directory, { recursive: true });

for (const { command, log, args } of steps.filter(({ log }) => !existsSync(log))) {
  console.log(command);
  const beganMs = performance.now();
  const unfinished = `${log}.unfinished`;
  const output = openSync(unfinished, 'w');
  const { status } = spawnSync('npm', args, { stdio: ['ignore', output, output] });
  closeSync(output);
  if (status === 0) renameSync(unfinished, log);
  else process.exitCode = 1;
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(0);
  console.log(status === 0 ? `  ${seconds} s` : `  FAILED after ${seconds} s: see ${unfinished}`);
}
console.log(`The results are in ${directory}`);
