/**
 * Measures what observing costs a node with 500 loaded Python functions that all get calls, by switching `--observe`
 * between phases. Needs wrk and an otherwise idle machine.
 *
 *     npm run bench -- observation [--functions 500] [--pairs 16]
 *
 * The budget for samples fills up while observing is off, so the phases with it cost twice as much as usual.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { mean } from '../../protocols/schema/statistics.ts';
import { startLoaded } from './invoke/many.ts';
import { wrk } from './invoke/wrk.ts';

const CONNECTIONS = 16;
const PHASE_SECONDS = 2;
const PERIOD_SECONDS = 40;

const { values } = parseArgs({
  options: { functions: { type: 'string', default: '500' }, pairs: { type: 'string', default: '16' } },
});
await using stack = new AsyncDisposableStack();
const config = join(
  stack.use(await mkdtempDisposable(join(tmpdir(), 'fsched-observation-'))).path,
  'config.json',
);
await writeFile(config, '{}');
const count = Number(values.functions);
const system = (await startLoaded(stack, count, undefined, ['--config', config]))(new Array(count).fill(1));
const pid = system.daemons?.[0] ?? assert.fail();

function samplerSeconds(): number {
  const read = (thread: string, file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
  const thread = readdirSync(`/proc/${pid}/task`).find((each) => read(each, 'comm').trim() === 'footprints');
  return Number(read(thread ?? assert.fail('nothing was sampled'), 'schedstat').split(' ')[0]) / 1e9;
}

async function callRate(observe: 'on' | 'off', seconds: number): Promise<number> {
  await writeFile(config, JSON.stringify({ observe }));
  process.kill(pid, 'SIGHUP');
  const { perSecond, failed } = await wrk(system, CONNECTIONS, seconds);
  assert.equal(failed, 0);
  return perSecond;
}

// New functions may spend a burst first.
for (const period of ['first', 'second', 'third', 'fourth']) {
  const before = samplerSeconds();
  const rate = await callRate('on', PERIOD_SECONDS);
  const percent = (100 * (samplerSeconds() - before)) / PERIOD_SECONDS;
  console.log(
    `${period} ${PERIOD_SECONDS} s: ${Math.round(rate)} calls/s, sampling takes ${percent.toFixed(2)} % of a CPU`,
  );
}
const ratios: number[] = [];
while (ratios.length < Number(values.pairs)) {
  const rates = { on: 0, off: 0 };
  for (const state of ratios.length % 2 ? (['on', 'off'] as const) : (['off', 'on'] as const))
    rates[state] = await callRate(state, PHASE_SECONDS);
  ratios.push(rates.on / rates.off);
}
const error = 2 * Math.sqrt(mean(ratios.map((each) => (each - mean(ratios)) ** 2)) / (ratios.length - 1));
console.log(`call rate with observing over that without: ${mean(ratios).toFixed(3)} ± ${error.toFixed(3)}`);
