/** Installs a program of catalogue.ts, and writes its inputs. */
import { execFileSync } from 'node:child_process';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { randomFrom } from '../../../../predictor/random.ts';
import { ENVIRONMENT } from '../dataset/measure.ts';
import type { OrdinaryProgram } from './catalogue.ts';

const HERE = import.meta.dirname;
export const environment = {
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

/** Creates the directory `cwd`, and yields the command line for each size once its input is there. */
export async function* commandsOf(
  { name, split, install, input, sizes, argv }: OrdinaryProgram,
  cwd: string,
): AsyncGenerator<{ readonly inputSize: number; readonly words: readonly string[] }> {
  const shell = (command: string) => execFileSync('sh', ['-c', command], { cwd, stdio: 'inherit' });
  await mkdir(cwd);
  if (install !== undefined) {
    await cp(join(HERE, split === 'patterns' ? split : `../../../../examples/${name}`), cwd, {
      recursive: true,
    });
    for (const driver of ['call.py', 'call.mjs']) await cp(join(HERE, driver), join(cwd, driver));
    shell(install);
  }
  for (const inputSize of sizes) {
    await writeFile(join(cwd, 'rows'), rowsOf(inputSize));
    if (input !== undefined) shell(`${input} > input`);
    yield { inputSize, words: argv.map((word) => word.replace('{size}', String(inputSize))) };
  }
}
