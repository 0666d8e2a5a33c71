/**
 * Collects and prints the results of trials. They can be saved in a file, so that a long measurement can be split over
 * several executions.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { quantile } from '../../bench/statistics.ts';
import { SCENARIOS, type ScenarioName } from './scenarios.ts';

export interface Result {
  readonly scenario: ScenarioName;
  readonly nodes: number;
  /** The number of runs that were accepted and checked. */
  readonly runs: number;
  readonly reads: number;
  /** The number of violations, including failures to recover. */
  readonly faults: number;
  /** The longest time without an accepted write in each trial. */
  readonly gapsMs: readonly number[];
}

export class Results {
  readonly #file: string | null;
  readonly #all: Result[];

  /** @param file a JSON Lines file to load and append to, or null for none */
  constructor(file: string | null) {
    this.#file = file;
    const lines = file !== null && existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
    this.#all = lines.map((line) => JSON.parse(line));
  }

  add(result: Result): void {
    this.#all.push(result);
    if (this.#file !== null) appendFileSync(this.#file, `${JSON.stringify(result)}\n`);
  }

  /** One result per scenario and cluster size. */
  get merged(): Result[] {
    const groups = Map.groupBy(this.#all, ({ scenario, nodes }) => `${scenario} ${nodes}`);
    return [...groups.values()].flatMap((parts) => {
      const [first] = parts;
      if (first === undefined) return [];
      const sum = (name: 'runs' | 'reads' | 'faults'): number =>
        parts.reduce((total, part) => total + part[name], 0);
      const gapsMs = parts.flatMap((part) => part.gapsMs);
      return [{ ...first, runs: sum('runs'), reads: sum('reads'), faults: sum('faults'), gapsMs }];
    });
  }

  print(): void {
    const row = (cells: readonly (string | number)[], title: string): void =>
      console.log(`${title.padEnd(46)}${cells.map((cell) => String(cell).padStart(8)).join('')}`);
    row(
      ['nodes', 'trials', 'runs', 'reads', 'faults', 'median', 'p99', 'max'],
      'without an accepted write, ms',
    );
    for (const { scenario, nodes, runs, reads, faults, gapsMs } of this.merged) {
      const times = [0.5, 0.99, 1].map((share) => quantile(gapsMs, share).toFixed(0));
      row([nodes, gapsMs.length, runs, reads, faults, ...times], SCENARIOS[scenario].title);
    }
  }
}
