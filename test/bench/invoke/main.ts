/**
 * Compares fsched's direct and durable invocations with similar systems. Needs wrk and nginx, and installs Granian and
 * workerd into the user's cache.
 *
 *     npm run bench -- invoke [warm] [hop] [cold] [large] [durable] [soak] [--calls 1000000] [--baseline CHECKOUT]
 *     npm run bench -- invoke --rows python-url,python      # only these rows of `warm`
 */

import assert from 'node:assert/strict';
import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { findProgram } from '../peers/tools.ts';
import { cold, hop, soak } from './direct.ts';
import { benchDurable } from './durable.ts';
import { large } from './large.ts';
import { warm } from './warm.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    calls: { type: 'string', default: '1000000' },
    baseline: { type: 'string' },
    rows: { type: 'string' },
  },
});
const parts: Record<string, () => Promise<unknown>> = {
  warm: () => warm(values.rows?.split(','), values.baseline),
  hop,
  cold,
  large,
  durable: () => benchDurable({ baseline: values.baseline }),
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
