/**
 * Runs the swarm test.
 *
 *     npm run simulate -- swarm --seeds N [--from S]   stops at the first failure, and shortens its steps
 *     npm run simulate -- swarm --new N                the same, from a random seed
 *     npm run simulate -- swarm --seed S               the same for one seed, whose steps it prints
 *     --list                                           lists all seeds that fail, and shortens none
 */
import { randomInt } from 'node:crypto';
import { readArguments, refuse } from '../../../support/arguments.ts';
import '../runtime/install.ts';
import { describeFailure, planOf, play } from './play.ts';
import { DRAWN } from './routes.ts';

const { values } = readArguments(
  'npm run simulate -- swarm --seed S | --seeds N [--from S] | --new N [--list]',
  {
    seed: { type: 'string' },
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    new: { type: 'string' },
    list: { type: 'boolean' },
  },
);
const from = Number(values.seed ?? (values.new ? randomInt(1e6, 1e9) : values.from));
const count = Number(values.seed ? 1 : (values.new ?? values.seeds));
if (![from, count].every(Number.isSafeInteger)) refuse('seeds and their number must be whole numbers');

const unserved = new Set(DRAWN);
let failed = 0;
for (let seed = from; seed < from + count; seed++) {
  const plan = planOf(seed);
  const { violation, served } = await play(plan, values.seed ? console.log : undefined);
  for (const route of served) unserved.delete(route);
  if (violation === null) continue;
  failed += 1;
  process.exitCode = 1;
  console.error(`seed ${seed}: FAILED: ${violation.message}`);
  if (values.list) continue;
  console.error(await describeFailure(plan, violation));
  process.exit();
}
console.log(`${count - failed} of ${count} seeds from ${from} held`);
if (!values.seed) console.log(`routes that never succeeded: ${[...unserved].join(', ') || 'none'}`);
