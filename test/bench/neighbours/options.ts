/** Parses the options that `main.ts` describes. A wrong one ends the process. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { CASES } from '../../../cli/demo/neighbours/experiment.ts';
import { EXIT, messageOf } from '../../../cli/exit-codes.ts';
import { BUNDLE } from '../../support/daemon-process.ts';
import { planSections, type Section } from './traffic/plan.ts';
import { NEIGHBOURS, VICTIMS } from './workloads.ts';

const SCENARIOS = ['latency', 'shares', 'traffic'] as const;
/** The options that apply to one scenario only. Without named scenarios, they select theirs. */
const OWN_OPTIONS = {
  latency: ['victims', 'neighbours', 'cases'],
  shares: ['share-seconds'],
  traffic: ['loads', 'paths', 'seconds', 'baseline', 'without-nginx'],
} as const;

function refuse(problem: string): never {
  console.error(problem);
  process.exit(EXIT.USAGE);
}

/** Parses a comma-separated list. Without one, it selects all names. */
function select<Name extends string>(list: string | undefined, all: readonly Name[]): readonly Name[] {
  if (!list) return all;
  return [...new Set(list.split(','))].map(
    (wanted) => all.find((name) => name === wanted) ?? refuse(`${wanted} is not one of ${all.join(', ')}`),
  );
}

const keysOf = <Table extends object>(table: Table) => Object.keys(table) as (keyof Table)[];

function wholeNumber(option: string, text: string | number, least: number): number {
  const value = Number(text);
  return Number.isSafeInteger(value) && value >= least
    ? value
    : refuse(`--${option} must be a whole number of at least ${least}`);
}

function bundleOf(checkout: string | undefined): string {
  const bundle = checkout === undefined ? BUNDLE : resolve(checkout, 'dist/fsched.js');
  return existsSync(bundle) ? bundle : refuse(`${bundle} is missing: run "npm run build" in its checkout`);
}

function sectionsOf(loads: string | undefined, paths: string | undefined): Section[] {
  try {
    return planSections(loads, paths);
  } catch (error) {
    return refuse(messageOf(error));
  }
}

export function parseOptions() {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      victims: text,
      neighbours: text,
      cases: text,
      rounds: text,
      seed: text,
      'benchmark-rounds': text,
      'share-seconds': text,
      loads: text,
      paths: text,
      seconds: text,
      baseline: text,
      'without-nginx': { type: 'boolean' },
      checkout: text,
      'non-root': { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  const implied = SCENARIOS.filter((name) => OWN_OPTIONS[name].some((option) => option in values));
  const possible = SCENARIOS.filter((name) => name !== 'traffic' || !values['non-root']);
  const scenarios = select(positionals.join() || implied.join() || possible.join(), SCENARIOS);
  for (const name of implied)
    if (!scenarios.includes(name)) refuse(`--${OWN_OPTIONS[name].join(', --')} need the scenario "${name}"`);
  if (values['non-root'] && scenarios.includes('traffic')) refuse('the scenario "traffic" has no --non-root');
  const seconds = Number(values.seconds ?? 1.5);
  if (!(seconds >= 0.5 && seconds <= 600)) refuse('--seconds must be between 0.5 and 600');
  const bundle = bundleOf(values.checkout);
  return {
    scenarios,
    victims: select(values.victims, keysOf(VICTIMS)),
    kinds: select(values.neighbours, keysOf(NEIGHBOURS)),
    cases: select(values.cases, CASES),
    roundCount: wholeNumber('rounds', values.rounds ?? 8, scenarios.includes('latency') ? 2 : 1),
    seed: wholeNumber('seed', values.seed ?? 1, 0),
    benchmarkRounds: wholeNumber('benchmark-rounds', values['benchmark-rounds'] ?? 0, 0),
    shareSeconds: wholeNumber('share-seconds', values['share-seconds'] ?? 3, 1),
    sections: sectionsOf(values.loads, values.paths),
    traffic: {
      bundle,
      baseline: values.baseline === undefined ? undefined : bundleOf(values.baseline),
      hasNginx: !values['without-nginx'],
      rounds: Number(values.rounds ?? (values.loads === undefined ? 2 : 3)),
      seconds,
    },
    bundle,
    isNonRoot: values['non-root'],
    isJson: values.json,
  };
}
