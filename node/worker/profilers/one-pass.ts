/**
 * Measures Cachegrind's results for every number of cache ways in one execution, with our own Valgrind tool
 * (`predictor/onepass/`). That takes as long as one Cachegrind execution. Cachegrind is the fallback if the tool is
 * unavailable.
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
import { type OnePassTool, onePassArgs, verbatim } from '../../../predictor/onepass/tool.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { MAX_WAYS } from '../../../protocols/schema/fields.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { Measurement } from '../../../protocols/schema/run.ts';
import type { Measure } from '../../../protocols/schema/task.ts';
import { countsFileOf, type Owner } from '../isolation/work-directory.ts';
import type { Instrument } from '../process/instrument.ts';
import { ENV } from '../process/instrument.ts';
import { repeatVariable, withoutBackgroundJit } from './warm-calls.ts';

/** The tool is copied here, inside the run directory, because the program cannot access the node's directory. */
const FOLDER = '.fsched-onepass';
/** The descriptor at which the launcher passes the counts file. */
const COUNTS_FD = 4;

export interface OnePassDependencies {
  readonly tool: () => Promise<Outcome<OnePassTool, string>>;
  /** The fallback instrument, which measures only one number of cache ways per execution. */
  readonly substitute: Instrument;
}

export class OnePassInstrument implements Instrument {
  readonly #measure: Measure;
  readonly #deps: OnePassDependencies;
  #counts: Outcome<readonly ProcessCounts[], string> | null = null;
  #isReplaced = false;

  constructor(measure: Measure, dependencies: OnePassDependencies) {
    this.#measure = measure;
    this.#deps = dependencies;
  }

  async wrap(
    command: readonly [string, ...string[]],
    directory: string,
    owner: Owner,
  ): Promise<readonly [string, ...string[]]> {
    const tool = await this.#deps.tool();
    if (!tool.ok) {
      this.#isReplaced = true;
      return this.#deps.substitute.wrap(command, directory, owner);
    }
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
    if (this.#isReplaced) return this.#deps.substitute.collect(directory);
    const path = countsFileOf(directory);
    try {
      await using file = await open(path);
      this.#counts = await readCounts(file.readLines());
    } catch (error) {
      this.#counts = fail(messageOf(error));
    }
    await rm(path, { force: true });
  }

  reading(executionTimeNs: number): Outcome<Measurement, string> {
    if (this.#isReplaced) return this.#deps.substitute.reading(executionTimeNs);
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

  /** Estimates cycles without a cache hierarchy, for a cluster whose feature level does not support hierarchies. */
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
