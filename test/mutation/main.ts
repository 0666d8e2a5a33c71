/**
 * Runs the nearest unit tests on a seeded sample of mutants. Prints the share that is caught, and lists the survivors:
 *
 *     npm test -- mutation [AREA...] [--seed S] [--size N] [--journal FILE [--seconds N]]
 *
 * `--size` is per area, and each CPU tests one area at a time. The exit code is 1 if an area is below the goal, 2 for
 * bad arguments, and 75 if `--seconds` ran out, in which case the same command continues from the journal.
 */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import pMap from 'p-map';
import { AREAS, type Area, mutantsIn, read, testsOf } from './areas.ts';
import { Journal } from './journal.ts';
import { type Mutant, sample } from './operators.ts';
import { type Baseline, measureBaseline, type Outcome, reaches, tryMutant } from './trial.ts';

const GOAL_PERCENT = 85;

type Verdict = Exclude<Outcome, 'passed'> | 'survived' | 'not reached';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    size: { type: 'string', default: '40' },
    journal: { type: 'string' },
    seconds: { type: 'string', default: 'Infinity' },
  },
});
const size = Number(values.size);
const seconds = Number(values.seconds);
if (positionals.some((name) => !Object.hasOwn(AREAS, name)) || !(size >= 1 && seconds > 0)) {
  console.error(`expected areas among ${Object.keys(AREAS).join(', ')}, and a positive --size and --seconds`);
  process.exit(2);
}
const journal = new Journal(values.journal);

const PAUSED = new Error(`paused after ${seconds} s`);

const step = <T>(inputs: readonly unknown[], work: () => Promise<T>): Promise<T> =>
  journal.once(inputs, () => (process.uptime() < seconds ? work() : Promise.reject(PAUSED)));

async function verdictOf(mutant: Mutant, baselines: readonly Baseline[]): Promise<Verdict> {
  const reaching = baselines.filter((baseline) => reaches(baseline, mutant));
  for (const baseline of reaching) {
    const inputs = [read(baseline.test), read(mutant.file), mutant];
    const outcome = await step(inputs, () => tryMutant(baseline, mutant));
    if (outcome !== 'passed') return outcome;
  }
  return reaching.length === 0 ? 'not reached' : 'survived';
}

const oneLine = (code: string): string => code.replace(/\s+/g, ' ').slice(0, 100);
const isCaught = (verdict: Verdict): boolean => verdict === 'failed' || verdict === 'timed out';

/** Prints the score and returns it in percent. */
function report(name: string, verdicts: readonly Verdict[]): number {
  const caught = verdicts.filter(isCaught).length;
  const percent = (100 * caught) / verdicts.length;
  const counts = [...new Set(verdicts)]
    .sort()
    .map((verdict) => `${verdicts.filter((each) => each === verdict).length} ${verdict}`);
  console.log(
    `${name}: ${caught} of ${verdicts.length} caught, ${percent.toFixed(1)} % (${counts.join(', ')})`,
  );
  return percent;
}

async function testArea(name: string, area: Area): Promise<Verdict[]> {
  const mutants = mutantsIn(area);
  const sources = [...new Set(mutants.map(({ file }) => file))].map(read);
  const baselines: Baseline[] = [];
  for (const test of testsOf(area))
    baselines.push(await step([test, read(test), sources], () => measureBaseline(test)));
  baselines.sort((a, b) => a.durationMs - b.durationMs);
  const verdicts: Verdict[] = [];
  const lines = [`${name} has ${mutants.length} mutants`];
  for (const mutant of sample(mutants, values.seed, size)) {
    const verdict = await verdictOf(mutant, baselines);
    verdicts.push(verdict);
    const { file, line, original, replacement } = mutant;
    if (!isCaught(verdict))
      lines.push(`  ${verdict}: ${file}:${line}: ${oneLine(original)}  =>  ${oneLine(replacement)}`);
  }
  console.log(lines.join('\n'));
  if (report(name, verdicts) < GOAL_PERCENT) {
    console.log(`${name} is below the goal of ${GOAL_PERCENT} %`);
    process.exitCode = 1;
  }
  return verdicts;
}

const chosen = Object.entries(AREAS).filter(
  ([name]) => positionals.length === 0 || positionals.includes(name),
);
try {
  // Every area ends before this process does, so that no mutant is left running.
  const options = { concurrency: availableParallelism(), stopOnError: false };
  const verdicts = await pMap(chosen, ([name, area]) => testArea(name, area), options);
  report(`total with seed ${values.seed}`, verdicts.flat());
} catch (error) {
  if (!(error as AggregateError).errors.every((each) => each === PAUSED)) throw error;
  console.log(PAUSED.message);
  process.exitCode = 75;
}
