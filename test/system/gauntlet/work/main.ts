/**
 * Injects faults into real daemons under steady Celery jobs and asynchronous events, and prints the time to recovery
 * and each figure beside its goal:
 *
 *     npm test -- gauntlet work
 *
 *     --only NAME,...        plays only these of `SCENARIOS`
 *     --checkout DIRECTORY   tests another built checkout
 *     --keep                 keeps the logs, as after a violation
 *
 * The time to recovery ends when the last delayed job or event has finished. A missed goal is only printed. The exit
 * status is 1 if a job or an accepted event is lost, and otherwise 3 if a scenario could not be completed. It needs
 * root, `redis-server` and a C compiler. The first run installs Celery from PyPI into `~/.cache/fsched-gauntlet`.
 */
import { readArguments, refuse } from '../../../support/arguments.ts';
import { WITHOUT_REDIS } from '../../../support/redis.ts';
import { formatFigure } from '../calls/report.ts';
import { bundleOf, choicesOf, playRounds, type Round } from '../calls/runner.ts';
import { installCelery } from './celery.ts';
import { alias, controls, crash, greedy } from './deploys.ts';
import { absent, drop, link, pause, quorum, removed } from './lost-nodes.ts';
import type { Outcome } from './scene.ts';
import { broker, clock, database, disk, library, module, overload } from './sick-nodes.ts';

const SCENARIOS = {
  library,
  module,
  database,
  link,
  pause,
  drop,
  quorum,
  clock,
  overload,
  controls,
  broker,
  crash,
  disk,
  removed,
  absent,
  greedy,
  alias,
};
type Name = keyof typeof SCENARIOS;
const NAMES = Object.keys(SCENARIOS) as Name[];
const USAGE = 'npm test -- gauntlet work [--only NAME,...] [--checkout DIRECTORY] [--keep]';

const { values, positionals } = readArguments(USAGE, {
  only: { type: 'string', default: NAMES.join() },
  checkout: { type: 'string' },
  keep: { type: 'boolean', default: false },
});

const roundOf = (name: Name): Round => ({
  label: name,
  heading: `${name}: ${SCENARIOS[name].title}`,
  via: 'daemon',
  trialOn(stage) {
    let outcome: Outcome = { figures: [], violations: [], checked: 'no checked work' };
    return {
      async play() {
        outcome = await SCENARIOS[name].play(stage);
        console.log(outcome.figures.map(formatFigure).join('\n'));
        return outcome.figures;
      },
      judge: () => outcome,
    };
  },
});

if (positionals.length > 1) refuse(`unexpected argument "${positionals[1]}"\nusage: ${USAGE}`);
const rounds = choicesOf('only', values.only, NAMES).map(roundOf);
const bundle = bundleOf(values.checkout);
if (WITHOUT_REDIS) refuse(WITHOUT_REDIS);
installCelery();
await playRounds(rounds, bundle, values.keep);
