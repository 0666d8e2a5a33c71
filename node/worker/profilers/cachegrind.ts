/**
 * Valgrind's simulated cache (Cachegrind manual, valgrind.org/docs/manual/cg-manual.html): k ways are `--LL` of k times
 * the way size with k-fold associativity, so the number of sets stays, which is what a capacity mask of k ways does.
 * Deterministic, and it needs no cache allocation; 30 to 100 times slower than the program alone.
 *
 * Processes that the program starts are measured too, each in a cache of its own, and added up. A process that forks
 * hands its counts on to the child, where they count again.
 */

import { execFile } from 'node:child_process';
import { constants } from 'node:fs';
import { chown, mkdir, open, opendir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type CachegrindSummary,
  censusOf,
  estimate,
  L1_CACHE,
  parseSummary,
} from '../../../predictor/cachegrind.ts';
import { cachegrindCache, priceCounts } from '../../../predictor/hierarchy/fallback.ts';
import { findOnePass, type OnePassTool, verbatim } from '../../../predictor/onepass/tool.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { Measurement } from '../../../protocols/schema/run.ts';
import type { Measure } from '../../../protocols/schema/task.ts';
import { printable } from '../../../protocols/schema/text.ts';
import type { Owner } from '../workspace/work-directory.ts';
import { OnePassInstrument } from './one-pass.ts';
import { readEnds } from './read-ends.ts';
import type { Instrument, Profiler } from './types.ts';
import { findValgrind } from './valgrind.ts';

/** In the working directory of the program. */
const FOLDER = '.fsched-cachegrind';
const TRIAL_LIMIT_MS = 10_000;
/** More processes than these are not one function. */
const MAX_FILES = 20_000;

export class CachegrindProfiler implements Profiler {
  readonly name = 'cachegrind';
  readonly #searchPath: string;
  readonly #toolFolder: string | null;
  #valgrind: string | null = null;
  #onePass: Promise<Outcome<OnePassTool, string>> | null = null;

  /** @param options.toolFolder where the tool is made that needs one execution for a whole curve; null: nowhere */
  constructor(options: { readonly searchPath: string; readonly toolFolder?: string }) {
    this.#searchPath = options.searchPath;
    this.#toolFolder = options.toolFolder ?? null;
  }

  async available(): Promise<Outcome<void, string>> {
    const valgrind = await findValgrind(this.#searchPath);
    if (valgrind === null)
      return fail('valgrind is not installed: install the package valgrind and start the node again');
    const works = await new Promise<boolean>((resolve) => {
      // The help of the tool proves that the tool is there; a trial of the simulation would slow every start down.
      const args = ['--command-line-only=yes', '--tool=cachegrind', '--help'];
      execFile(valgrind, args, { timeout: TRIAL_LIMIT_MS }, (error) => resolve(error === null));
    });
    if (!works) return fail(`${valgrind} has no working cachegrind: install the whole package valgrind`);
    this.#valgrind = valgrind;
    return succeed(undefined);
  }

  instrument(measure: Measure): Instrument {
    const single = new CachegrindInstrument(this.#valgrind ?? 'valgrind', measure);
    if (measure.wantsCurve !== true) return single;
    const tool = () => (this.#onePass ??= this.#findOnePass());
    return new OnePassInstrument(measure, { tool, substitute: single });
  }

  /** Made when it is needed for the first time, which takes a second. What it lacks may be installed meanwhile. */
  async #findOnePass(): Promise<Outcome<OnePassTool, string>> {
    if (this.#valgrind === null || this.#toolFolder === null) return fail('valgrind is not installed');
    const found = await findOnePass(this.#valgrind, this.#toolFolder);
    if (!found.ok) this.#onePass = null;
    return found;
  }
}

class CachegrindInstrument implements Instrument {
  readonly #valgrind: string;
  readonly #cache: { readonly bytes: number; readonly ways: number };
  readonly #hasHierarchy: boolean;
  #summaries: readonly CachegrindSummary[] = [];
  #complaint: string | null = null;

  constructor(valgrind: string, { ways, wayBytes, hierarchy }: Measure) {
    this.#valgrind = valgrind;
    this.#cache = cachegrindCache({ ways, wayBytes, ...hierarchy });
    this.#hasHierarchy = hierarchy !== undefined;
  }

  async wrap(
    command: readonly [string, ...string[]],
    directory: string,
    owner: Owner,
  ): Promise<readonly [string, ...string[]]> {
    const folder = join(directory, FOLDER);
    await mkdir(folder, { mode: 0o700 });
    // Valgrind writes as the program does. What the program makes of the folder is its own, too, and swept as such.
    if (owner !== null) await chown(folder, owner.uid, owner.gid);
    return [
      this.#valgrind,
      '--command-line-only=yes',
      '--tool=cachegrind',
      '--cache-sim=yes',
      `--I1=${L1_CACHE}`,
      `--D1=${L1_CACHE}`,
      `--LL=${this.#cache.bytes},${this.#cache.ways},64`,
      '--trace-children=yes',
      '--vgdb=no',
      // What valgrind itself has to say must not get into the program's standard error.
      `--log-file=${verbatim(folder)}/%p.log`,
      `--cachegrind-out-file=${verbatim(folder)}/%p.out`,
      ...command,
    ];
  }

  /** The program could write all of this: nothing is followed, waited for or read beyond its ends. */
  async collect(directory: string): Promise<void> {
    try {
      await using folder = await open(
        join(directory, FOLDER),
        constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW,
      );
      const inside = `/proc/self/fd/${folder.fd}`;
      const names: string[] = [];
      for await (const { name } of await opendir(inside)) {
        if (names.push(name) > MAX_FILES) throw new Error(`it started more than ${MAX_FILES / 2} processes`);
      }
      const summaries: CachegrindSummary[] = [];
      // One after the other: a script may have started thousands of processes.
      for (const name of names.filter((each) => each.endsWith('.out'))) {
        const ends = await readEnds(join(inside, name));
        const summary = ends && parseSummary(ends);
        if (summary === null) this.#complaint = `${printable(name)} can't be read`;
        else summaries.push(summary);
      }
      this.#summaries = summaries;
      if (summaries.length > 0 || this.#complaint !== null) return;
      const log = names.find((each) => each.endsWith('.log'));
      if (log !== undefined) this.#complaint = complaintOf((await readEnds(join(inside, log)))?.tail ?? '');
    } catch (error) {
      this.#complaint = error instanceof Error ? error.message : String(error);
    }
  }

  reading(): Outcome<Measurement, string> {
    if (this.#summaries.length === 0) {
      return fail(`valgrind left no counts${this.#complaint === null ? '' : ` (${this.#complaint})`}`);
    }
    const { bytes, ways } = this.#cache;
    if (this.#summaries.some((summary) => summary.llBytes !== bytes || summary.llWays !== ways)) {
      return fail(`valgrind simulated another cache than ${bytes} bytes in ${ways} ways`);
    }
    const flat = estimate(this.#summaries);
    const measurement = {
      ...(this.#hasHierarchy ? priceCounts(flat.counts) : flat),
      processes: censusOf(this.#summaries),
    };
    // The program may have written into valgrind's files.
    if (!isValid(Measurement, measurement)) return fail('its counts are invalid');
    return succeed(measurement);
  }
}

/** The last thing that valgrind said, without its `==PID==`. */
function complaintOf(log: string): string | null {
  const lines = log.split('\n').map((line) => line.replace(/^(==|--)\d+(==|--)\s*/, '').trim());
  const last = lines.findLast((line) => line !== '');
  return last === undefined ? null : printable(last.slice(0, 200));
}
