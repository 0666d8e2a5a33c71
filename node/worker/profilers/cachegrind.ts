/**
 * Profiles with Valgrind's simulated cache (valgrind.org/docs/manual/cg-manual.html). For k ways, `--LL` gets k times
 * the way size and an associativity of k. That keeps the number of sets constant, as a capacity mask of k ways does.
 * It is deterministic and needs no cache allocation hardware, but runs 30 to 100 times slower than the program alone.
 *
 * Child processes are measured too, each with its own simulated cache, and their counts are summed. A forked child
 * inherits its parent's counts, so those are counted twice.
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
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { Measurement } from '../../../protocols/schema/run.ts';
import type { Measure } from '../../../protocols/schema/task.ts';
import { printable } from '../../../protocols/schema/text.ts';
import type { Owner } from '../isolation/work-directory.ts';
import type { Instrument, Profiler } from '../process/instrument.ts';
import { OnePassInstrument } from './one-pass.ts';
import { readEnds } from './read-ends.ts';
import { findValgrind } from './valgrind.ts';

/** The directory for Valgrind's files, inside the run directory. */
const FOLDER = '.fsched-cachegrind';
const TRIAL_LIMIT_MS = 10_000;
/**
 * The limit on result files to collect. Each process writes two files, and no real function starts enough processes to
 * reach the limit.
 */
const MAX_FILES = 20_000;

export class CachegrindProfiler implements Profiler {
  readonly name = 'cachegrind';
  readonly #searchPath: string;
  readonly #toolFolder: string | null;
  #valgrind: string | null = null;
  #onePass: Promise<Outcome<OnePassTool, string>> | null = null;

  /** @param options.toolFolder where to build the one-pass tool; without it, that tool is not used */
  constructor(options: { readonly searchPath: string; readonly toolFolder?: string }) {
    this.#searchPath = options.searchPath;
    this.#toolFolder = options.toolFolder ?? null;
  }

  async available(): Promise<Outcome<void, string>> {
    const valgrind = await findValgrind(this.#searchPath);
    if (valgrind === null)
      return fail('valgrind is not installed: install the package valgrind and start the node again');
    const works = await new Promise<boolean>((resolve) => {
      // The help text is enough to prove that Cachegrind is installed. A trial simulation would slow down every node
      // startup.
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

  /**
   * Builds the tool on first use, which takes a second. A failure is not cached, as missing packages may be installed
   * later.
   */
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
  #error: string | null = null;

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
    // Valgrind writes as the program's user. If that user owns the directory, the cleanup finds the directory even
    // after the program has moved it.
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
      // Keep Valgrind's own messages out of the program's standard error.
      `--log-file=${verbatim(folder)}/%p.log`,
      `--cachegrind-out-file=${verbatim(folder)}/%p.out`,
      ...command,
    ];
  }

  /**
   * Reads Valgrind's result files. The program can tamper with them, so this follows no links, never blocks, and reads
   * only each file's ends.
   */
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
      // Read one file at a time, because a script may have started thousands of processes.
      for (const name of names.filter((each) => each.endsWith('.out'))) {
        const ends = await readEnds(join(inside, name));
        const summary = ends && parseSummary(ends);
        if (summary === null) this.#error = `${printable(name)} can't be read`;
        else summaries.push(summary);
      }
      this.#summaries = summaries;
      if (summaries.length > 0 || this.#error !== null) return;
      const log = names.find((each) => each.endsWith('.log'));
      if (log !== undefined) this.#error = lastMessageOf((await readEnds(join(inside, log)))?.tail ?? '');
    } catch (error) {
      this.#error = messageOf(error);
    }
  }

  reading(): Outcome<Measurement, string> {
    if (this.#summaries.length === 0) {
      return fail(`valgrind left no counts${this.#error === null ? '' : ` (${this.#error})`}`);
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

/** Returns the last line of Valgrind's log, without its `==PID==` prefix. */
function lastMessageOf(log: string): string | null {
  const lines = log.split('\n').map((line) => line.replace(/^(==|--)\d+(==|--)\s*/, '').trim());
  const last = lines.findLast((line) => line !== '');
  return last === undefined ? null : printable(last.slice(0, 200));
}
