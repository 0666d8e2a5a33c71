/**
 * Measures Cachegrind's results for every number of cache ways in one execution, with our own Valgrind tool
 * (`predictor/onepass/`). It is deterministic and needs no cache allocation hardware, but runs 30 to 100 times slower
 * than the program alone. Child processes are measured too, each with its own simulated cache.
 */

import { constants, copyFile, lchown, mkdir, open, rm, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type CycleEstimate, censusOf, estimate } from '../../../predictor/cachegrind.ts';
import { Simulation, totalReuse } from '../../../predictor/hierarchy/simulation.ts';
import { measuredPart } from '../../../predictor/onepass/calls.ts';
import {
  expectedMisses,
  type ProcessCounts,
  readCounts,
  simulatedWayCounts,
} from '../../../predictor/onepass/counts.ts';
import {
  findOnePass,
  type OnePassTool,
  onePassArgs,
  verbatim,
  whyNoOnePass,
} from '../../../predictor/onepass/tool.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { MAX_WAYS } from '../../../protocols/schema/fields.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { Measurement } from '../../../protocols/schema/run.ts';
import type { Measure } from '../../../protocols/schema/task.ts';
import { countsFileOf, type Owner } from '../isolation/work-directory.ts';
import type { Instrument, Profiler } from '../process/instrument.ts';
import { ENV } from '../process/instrument.ts';
import { findValgrind } from './valgrind.ts';
import { repeatVariable, withoutBackgroundJit } from './warm-calls.ts';

/** The tool is copied here, inside the run directory, because the program cannot access the node's directory. */
const FOLDER = '.fsched-onepass';
/** The descriptor at which the launcher passes the counts file. */
const COUNTS_FD = 4;

type FindTool = () => Promise<Outcome<OnePassTool, string>>;

/** @param toolFolder where the tool is built on first use, which takes a second */
export function cachegrindProfiler(searchPath: string, toolFolder: string): Profiler {
  let valgrind = '';
  let tool: ReturnType<FindTool> | null = null;
  const findTool: FindTool = async () => {
    tool ??= findOnePass(valgrind, toolFolder);
    const found = await tool;
    // Missing packages may be installed later.
    if (!found.ok) tool = null;
    return found;
  };
  return {
    name: 'cachegrind',
    async available() {
      valgrind = (await findValgrind(searchPath)) ?? '';
      const obstacle = valgrind === '' ? 'install the package valgrind' : await whyNoOnePass(valgrind);
      return obstacle === null ? succeed(undefined) : fail(`${obstacle}, and start the node again`);
    },
    instrument: (measure) => new OnePassInstrument(measure, findTool),
  };
}

class OnePassInstrument implements Instrument {
  readonly #measure: Measure;
  readonly #findTool: FindTool;
  #counts: Outcome<readonly ProcessCounts[], string> | null = null;

  constructor(measure: Measure, findTool: FindTool) {
    this.#measure = measure;
    this.#findTool = findTool;
  }

  async wrap(
    command: readonly [string, ...string[]],
    directory: string,
    owner: Owner,
  ): Promise<readonly [string, ...string[]]> {
    const tool = await this.#findTool();
    if (!tool.ok) throw new Error(`the profiler's valgrind tool is missing: ${tool.error}`);
    const folder = join(directory, FOLDER);
    await mkdir(folder, { mode: 0o700 });
    const { valgrind, program, others } = tool.value;
    const copy = join(folder, basename(program));
    const links = others.map((path) => ({ path, link: join(folder, basename(path)) }));
    await Promise.all([
      copyFile(program, copy, constants.COPYFILE_FICLONE),
      ...links.map(({ path, link }) => symlink(path, link)),
    ]);
    // The program's user must own these files, so that the cleanup finds them even if they are moved.
    if (owner !== null)
      for (const each of [copy, ...links.map(({ link }) => link), folder])
        await lchown(each, owner.uid, owner.gid);
    const options = {
      countsFd: COUNTS_FD,
      log: `${verbatim(folder)}/%p.log`,
    };
    const words = [`VALGRIND_LIB=${folder}`, ...onePassArgs(valgrind, options)];
    return this.#measure.warmCalls
      ? [ENV, repeatVariable(directory), ...words, ...withoutBackgroundJit(command)]
      : [ENV, ...words, ...command];
  }

  async collect(directory: string): Promise<void> {
    const path = countsFileOf(directory);
    try {
      await using file = await open(path);
      this.#counts = await readCounts(file.readLines());
    } catch (error) {
      this.#counts = fail(messageOf(error));
    }
    await rm(path, { force: true });
  }

  reading(): Outcome<Measurement, string> {
    const counts = this.#counts ?? fail('valgrind left no counts');
    if (!counts.ok) return counts;
    const { records, calls } = measuredPart(counts.value);
    const { hierarchy, warmCalls } = this.#measure;
    const reuse = totalReuse(records);
    const simulation = hierarchy && new Simulation(reuse, { ...this.#measure, ...hierarchy });
    const withWays = (ways: number): CycleEstimate =>
      simulation?.withWays(ways) ?? this.#flatEstimate(records, ways);
    const curve = simulatedWayCounts(this.#measure.ways, MAX_WAYS).map((ways) => {
      const { seconds, counts: all } = withWays(ways);
      return { ways, seconds, llMisses: all.llMisses };
    });
    const measurement = {
      ...withWays(this.#measure.ways),
      processes: censusOf(byProcess(records).map((each) => this.#summaryOf(each, this.#measure.ways))),
      curve,
      ...(hierarchy && { reuse }),
      ...(warmCalls && calls > 0 && { calls }),
    };
    return isValid(Measurement, measurement) ? succeed(measurement) : fail('its counts are invalid');
  }

  /** Estimates cycles as Cachegrind would, for a measure that names no cache hierarchy. */
  #flatEstimate(all: readonly ProcessCounts[], ways: number): CycleEstimate {
    return estimate(all.map((counts) => this.#summaryOf([counts], ways)));
  }

  /**
   * Sums the programs that one process executed, and names the result after the program with the most instructions.
   */
  #summaryOf(programs: readonly ProcessCounts[], ways: number) {
    const sum = (count: (counts: ProcessCounts) => number): number =>
      programs.reduce((total, each) => total + count(each), 0);
    const [longest] = programs.toSorted((a, b) => b.instructions - a.instructions);
    return {
      command: longest?.command ?? 'unknown',
      iRefs: sum(({ instructions }) => instructions),
      l1Misses: sum(({ codeMisses, dataMisses }) => codeMisses + dataMisses),
      llMisses: Math.round(sum((counts) => expectedMisses(counts, { ...this.#measure, ways }))),
    };
  }
}

const byProcess = (all: readonly ProcessCounts[]): readonly (readonly ProcessCounts[])[] => [
  ...Map.groupBy(all, ({ pid }) => pid).values(),
];
