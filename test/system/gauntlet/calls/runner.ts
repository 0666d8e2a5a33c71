/** Plays scenarios one after another in private namespaces, prints their results, and sets the exit status. */
import { existsSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import { refuse } from '../../../support/arguments.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';
import { enterNamespaces, isInNamespaces } from '../networks.ts';
import { type Figure, formatFigure } from './report.ts';
import { Stage, type Via } from './stage.ts';

const SHOWN_VIOLATIONS = 10;

/** One scenario on its stage. */
export interface Trial {
  /** Prints and returns the figures. It throws if the scenario cannot be completed. */
  play(): Promise<readonly Figure[]>;
  /** Also called after `play` has thrown. `checked` says what was checked, such as "80 calls". */
  judge(): { readonly violations: readonly string[]; readonly checked: string };
}

export interface Round {
  readonly label: string;
  readonly heading: string;
  readonly via: Via;
  trialOn(stage: Stage): Trial;
}

export const choicesOf = <T extends string>(option: string, words: string, known: readonly T[]): T[] =>
  words
    .split(',')
    .map(
      (word) =>
        known.find((each) => each === word) ?? refuse(`--${option} takes ${known.join()}, not "${word}"`),
    );

export function bundleOf(checkout: string | undefined): string {
  const bundle = checkout === undefined ? BUNDLE : resolve(checkout, 'dist/fsched.js');
  return existsSync(bundle) ? bundle : refuse(`${bundle} is missing: run "npm run build" in its checkout`);
}

async function keepLogs({ cluster, caller, executions }: Stage): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-gauntlet-'));
  await writeFile(join(directory, 'calls.json'), JSON.stringify({ calls: caller.calls, executions }));
  for (const node of cluster.nodes) await writeFile(join(directory, `${node.name}.log`), node.logs);
  console.log(`  logs and calls: ${directory}`);
}

/** Executes this program again in new namespaces, plays the rounds there, and exits. */
export async function playRounds(rounds: readonly Round[], bundle: string, keep: boolean): Promise<never> {
  enterNamespaces();
  if (!isInNamespaces())
    refuse('the scenarios need root, `ip`, and a kernel with network and mount namespaces');
  let current = new AsyncDisposableStack();
  let isInterrupted = false;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => {
      isInterrupted = true;
      void current.disposeAsync().finally(() => process.exit(130));
    });
  const summary: string[] = [];
  for (const { label, heading, via, trialOn } of rounds) {
    console.log(`\n${heading}`);
    await using stack = new AsyncDisposableStack();
    current = stack;
    const stage = await Stage.create(via, bundle, stack);
    const trial = trialOn(stage);
    const figures = await trial.play().catch(async (error: unknown) => {
      // The signal handler is removing the nodes, and then exits.
      if (isInterrupted) await new Promise(() => undefined);
      console.log(`  INCOMPLETE: ${messageOf(error)}`);
      process.exitCode ||= 3;
      return null;
    });
    const problems = figures?.filter(({ goal }) => goal?.isMet === false).map(formatFigure) ?? [
      '  INCOMPLETE',
    ];
    const violations = printVerdict(stage, trial);
    if (violations > 0) {
      problems.push(`  ${violations} VIOLATIONS`);
      process.exitCode = 1;
    }
    summary.push(...problems.map((problem) => label.padEnd(21) + problem));
    if (keep || figures === null || violations > 0) await keepLogs(stage);
  }
  console.log(`\n${summary.join('\n') || 'all goals are met'}`);
  // An incomplete scenario may have left timers.
  process.exit();
}

/** Returns the number of violations. */
function printVerdict({ notes }: Stage, trial: Trial): number {
  const { violations, checked } = trial.judge();
  for (const note of notes) console.log(`  note: ${note}`);
  for (const violation of violations.slice(0, SHOWN_VIOLATIONS)) console.log(`  VIOLATION: ${violation}`);
  console.log(`  ${violations.length} violations in ${checked}`);
  return violations.length;
}
