/**
 * Compares fsched's direct and durable invocations with similar systems. Needs wrk and nginx, and installs Granian,
 * workerd and graphile-worker into the user's cache.
 *
 *     npm run bench -- invoke [warm] [many] [hop] [cold] [large] [durable] [soak] [--calls 1000000] [--baseline CHECKOUT]
 *     npm run bench -- invoke --rows python-url,python      # only these rows of `warm`
 *     npm run bench -- invoke many --rows uniform-30        # or zipf-300
 *     npm run bench -- invoke static                        # a small file of a static site
 *
 * `warm`, `many` and `static` measure each rate for `--seconds 2` in each of `--rounds 3`.
 */

import assert from 'node:assert/strict';
import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { GRAPHILE_WORKER } from '../peers/graphile-worker.ts';
import { findProgram } from '../peers/tools.ts';
import { cold, hop, soak } from './direct.ts';
import { benchDurable } from './durable.ts';
import { large } from './large.ts';
import { many } from './many.ts';
import { staticFiles } from './static.ts';
import { warm } from './warm.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    calls: { type: 'string', default: '1000000' },
    baseline: { type: 'string' },
    rows: { type: 'string' },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
  },
});

function countOf(flag: 'rounds' | 'seconds'): number | undefined {
  const text = values[flag];
  assert.match(text ?? '1', /^[1-9]\d*$/, `--${flag} must be a whole number of at least 1`);
  return text === undefined ? undefined : Number(text);
}

const durations = { rounds: countOf('rounds'), seconds: countOf('seconds') };
const parts: Record<string, () => Promise<unknown>> = {
  warm: () => warm(values.rows?.split(','), values.baseline, durations),
  many: () => many(values.rows?.split(','), values.baseline, durations),
  static: () => staticFiles(durations),
  hop,
  cold,
  large,
  durable: () => {
    GRAPHILE_WORKER.install?.();
    return benchDurable({ baseline: values.baseline });
  },
  soak: () => soak(Number(values.calls)),
};
assert.ok(findProgram('wrk'), 'wrk is not installed');
for (const name of positionals)
  assert.ok(name in parts, `${name} is not one of ${Object.keys(parts).join(', ')}`);

console.log(`${cpus().length} x ${cpus()[0]?.model}`);
const usual = values.rows === undefined ? Object.keys(parts) : ['warm'];
for (const name of positionals.length > 0 ? positionals : usual) {
  console.log(`\n${name}`);
  await parts[name]?.();
}
