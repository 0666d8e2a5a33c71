/**
 * Sends ordinary traffic to real daemons with default settings, and prints each figure beside its goal. Needs two CPUs
 * and an otherwise idle machine. The scenario `guarantee` needs valgrind, `logging` wrk, and `watched` Chromium.
 *
 *     npm run bench -- traffic [SCENARIO...] [--json] [--checkout DIRECTORY] [--baseline DIRECTORY] [--seed 1]
 *                              [--rounds 1] [--scale 1]
 *     npm run bench -- traffic trace FILE [OPTIONS]      (see trace.ts)
 *
 * A SCENARIO such as `burst` selects all scenarios whose names start with it. `--checkout` measures another built
 * checkout, and `--baseline` adds such a checkout's figures in parentheses. `--rounds` repeats the scenarios with
 * consecutive seeds. `--scale 0.1` is a smoke test, to which the goals do not apply. The exit status is 1 if a scenario
 * could not finish.
 */
import { existsSync } from 'node:fs';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { BUNDLE } from '../../support/daemon-process.ts';
import { light } from './light.ts';
import { logging } from './logging.ts';
import { mix } from './mix.ts';
import { busy, guarantee, quiet } from './partitions.ts';
import { pauses } from './pauses.ts';
import { backlog, burst, chain, compute, quota } from './scaling.ts';
import { type Figure, isMet, type Scenario, type Settings } from './scenario.ts';
import { joining, twoNodes } from './spreading.ts';
import { timers } from './timers.ts';
import { TRACE_OPTIONS, trace } from './trace.ts';
import { watched } from './watched.ts';

const SCENARIOS: Record<string, Scenario> = {
  'burst-python': burst('work.py', false),
  'burst-python-durable': burst('work.py', true),
  'burst-node': burst('work.mjs', false),
  'burst-node-durable': burst('work.mjs', true),
  'backlog-empty': backlog(0, 4),
  'backlog-short': backlog(10, 20),
  'chain-recursive': chain('a', 'a', 'a'),
  'chain-distinct': chain('a', 'b', 'c'),
  compute,
  quiet,
  busy,
  quota,
  guarantee,
  mix,
  'light-20': light(20),
  'light-500': light(500),
  'light-pauses': pauses,
  'timers-one-node': timers(1),
  'timers-three-nodes': timers(3),
  watched,
  'spread-two-nodes': twoNodes,
  'spread-join': joining,
  'logging-python': logging('print.py'),
  'logging-node': logging('print.mjs'),
};

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function select(wanted: string): string[] {
  const all = Object.keys(SCENARIOS);
  const names = all.includes(wanted) ? [wanted] : all.filter((name) => name.startsWith(`${wanted}-`));
  return names.length > 0 ? names : refuse(`${wanted} is not one of ${all.join(', ')}`);
}

type Judged = Figure & { readonly met: boolean | null; readonly baseline: Figure['value'] | undefined };

const formatValue = (value: Figure['value']): string =>
  value === null ? 'unknown' : value.toFixed(Number.isInteger(value) || value >= 100 ? 0 : 2);

function formatFigure({ name, value, baseline, unit, goal, met }: Judged): string {
  const beside = baseline === undefined ? '' : ` (${formatValue(baseline)})`.padEnd(10);
  const verdict = met === null ? '' : met ? 'met' : 'MISSED';
  const target = goal === undefined ? '' : `goal ${goal.relation} ${goal.value}`;
  return `  ${name.padEnd(38)} ${formatValue(value).padStart(8)}${beside} ${unit.padEnd(6)} ${target.padEnd(12)} ${verdict}`.trimEnd();
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    checkout: { type: 'string' },
    baseline: { type: 'string' },
    seed: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '1' },
    scale: { type: 'string', default: '1' },
    ...TRACE_OPTIONS,
  },
});
const settings: Settings = {
  bundle: values.checkout === undefined ? BUNDLE : resolve(values.checkout, 'dist/fsched.js'),
  seed: Number(values.seed),
  scale: Number(values.scale),
};
const baseline = values.baseline && resolve(values.baseline, 'dist/fsched.js');
for (const bundle of [settings.bundle, baseline])
  if (bundle && !existsSync(bundle)) refuse(`${bundle} is missing: run "npm run build" in its checkout`);
if (!Number.isSafeInteger(settings.seed)) refuse('--seed must be a whole number');
if (!/^[1-9]\d*$/.test(values.rounds)) refuse('--rounds must be a whole number of at least 1');
if (!(settings.scale > 0 && Number.isFinite(settings.scale))) refuse('--scale must be a positive number');
if (positionals.includes('trace')) {
  const scenario = trace(positionals.splice(positionals.indexOf('trace') + 1, 1)[0], values);
  SCENARIOS.trace = scenario.ok ? scenario.value : refuse(scenario.error);
}
const names = positionals.length > 0 ? new Set(positionals.flatMap(select)) : Object.keys(SCENARIOS);

// With --json, the table shows progress on standard error.
const print = values.json ? console.error : console.log;
const machine = `${cpus().length} x ${cpus()[0]?.model}`;
print(`${machine}; seed ${settings.seed}`);
if (settings.scale !== 1) print(`scaled by ${settings.scale}: goals are not judged`);

const scenarios: object[] = [];
const seeds = Array.from({ length: Number(values.rounds) }, (_, round) => settings.seed + round);
for (const { name, seed } of seeds.flatMap((seed) => [...names].map((name) => ({ name, seed })))) {
  const startMs = performance.now();
  try {
    const scenario = SCENARIOS[name] as Scenario;
    const { setup, figures } = await scenario({ ...settings, seed });
    const other = baseline ? await scenario({ ...settings, seed, bundle: baseline }) : null;
    const judged = figures.map((each) => ({
      ...each,
      met: settings.scale === 1 ? isMet(each) : null,
      baseline: other?.figures.find((its) => its.name === each.name)?.value,
    }));
    scenarios.push({ name, seed, setup, seconds: (performance.now() - startMs) / 1000, figures: judged });
    print([`\n${name}: ${setup}`, ...judged.map(formatFigure)].join('\n'));
  } catch (error) {
    scenarios.push({ name, seed, error: String(error) });
    console.error(`\n${name} did not finish:`, error);
    process.exitCode = 1;
  }
}
print(`\n${Math.round(process.uptime())} s in all`);
if (values.json) console.log(JSON.stringify({ machine, ...settings, scenarios }, null, 2));
