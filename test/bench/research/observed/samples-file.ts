/** The format of `footprints.jsonl`: one JSON line per program and input size, with its samples. */
import { readFile, writeFile } from 'node:fs/promises';
import type { FootprintSample } from '../../../../protocols/schema/observation.ts';

const FILE = new URL('../../../../predictor/data/footprints.jsonl', import.meta.url);

export interface SampledExecution {
  readonly name: string;
  readonly inputSize: number;
  readonly samples: readonly FootprintSample[];
}

export async function readSamples(): Promise<SampledExecution[]> {
  const lines = (await readFile(FILE, 'utf8')).split('\n');
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}

/** Replaces the rows of one program. */
export async function writeSamples(name: string, own: readonly SampledExecution[]): Promise<void> {
  const others = (await readSamples()).filter((row) => row.name !== name);
  const rows = [...others, ...own].toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  await writeFile(FILE, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
}
