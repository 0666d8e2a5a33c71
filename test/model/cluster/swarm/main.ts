/**
 * Runs the swarm test.
 *
 *     npm run simulate -- swarm --seed S               prints the steps of one seed, and shortens them if it fails
 *     npm run simulate -- swarm --seeds N [--from S]   lists the seeds that fail, and shortens the first
 *     npm run simulate -- swarm --new N                the same for seeds that start at a random one
 */
import { randomInt } from 'node:crypto';
import { readArguments, refuse } from '../../../support/arguments.ts';
import '../runtime/install.ts';
import { describeFailure, planOf, play } from './play.ts';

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

let failed = 0;
for (let seed = from; seed < from + count; seed++) {
  const plan = planOf(seed);
  const { violation } = await play(plan, values.seed ? console.log : undefined);
  if (violation === null) continue;
  const isShortened = failed++ === 0 && !values.list;
  console.log(isShortened ? await describeFailure(plan, violation) : `seed ${seed}: ${violation.message}`);
}
console.log(`${count - failed} of ${count} seeds from ${from} held`);
process.exitCode = failed === 0 ? 0 : 1;
