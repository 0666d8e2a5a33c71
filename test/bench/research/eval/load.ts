/** Loads curves and counts from files. */

import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { parseCurves } from '../../../../predictor/curves/csv.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { readText } from '../../../../protocols/input/text.ts';
import { type CountedExecution, parseCounts } from '../dataset/counts-file.ts';

/** Loads a curve CSV and its sidecar file. Throws an error that names the file, and the line if it is known. */
export async function loadCurves(path: string): Promise<CurveSet> {
  const text = await readTextFile(path).catch((error: NodeJS.ErrnoException) => {
    throw new Error(`${path} can't be read: ${error.code ?? error.message}`, { cause: error });
  });
  const sidecar = await readTextFile(sidecarOf(path)).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw new Error(`${sidecarOf(path)} can't be read: ${error.code ?? error.message}`, { cause: error });
  });
  const parsed = parseCurves(text, sidecar);
  if (!parsed.ok) throw new Error(`${path}: ${parsed.error}`);
  return parsed.value;
}

/**
 * Loads the raw counts behind a curve table, from `counts.jsonl` in the same directory.
 * @throws Error that names the file
 */
export async function loadCounts(table: string): Promise<CountedExecution[]> {
  const path = join(dirname(table), 'counts.jsonl');
  try {
    return parseCounts(await readTextFile(path));
  } catch (error) {
    throw new Error(`${path} can't be read: ${error instanceof Error ? error.message : error}`, {
      cause: error,
    });
  }
}

const sidecarOf = (path: string): string => `${path.replace(/\.csv$/i, '')}.json`;

async function readTextFile(path: string): Promise<string> {
  const text = readText(await readFile(path));
  if (!text.ok) throw new Error(`it ${text.error}`);
  return text.value;
}
