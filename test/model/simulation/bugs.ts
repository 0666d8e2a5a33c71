/**
 * Plants each bug of `mutants.ts`, or those whose names contain WORDS, and prints the seed that finds it:
 *
 *     npm run simulate -- bugs [WORDS]
 *
 * The exit code is 1 if the simulator misses a bug.
 */
import { MUTANTS } from './mutants.ts';
import { MutantWorkspace } from './plant.ts';

/** Each bug must be found within this many seeds. */
const SEEDS = { swarm: 25, others: 1000 };

const words = process.argv.slice(2).join(' ');
await using workspace = await MutantWorkspace.open();
for (const mutant of MUTANTS.filter(({ name }) => name.includes(words))) {
  const begun = performance.now();
  const seeds = mutant.on === 'swarm' ? SEEDS.swarm : SEEDS.others;
  const found = await workspace.hunt(mutant, seeds);
  const isFound = found?.includes('FAILED') === true;
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  console.log(`${isFound ? 'found' : 'NOT FOUND'} (${seconds} s): ${mutant.name}`);
  console.log(`  ${found?.split('\n', 1)[0] ?? `${seeds} seeds held`}`);
  if (!isFound) process.exitCode = 1;
}
