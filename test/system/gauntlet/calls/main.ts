/**
 * Injects faults into real daemons under steady direct calls, and prints the failed calls, the time to recovery, and
 * each figure beside its goal:
 *
 *     npm test -- gauntlet calls --only library,module,database,link,pause,drop,quorum,clock,overload,controls
 *
 *     --via daemon,gateway   the processes that serve the clients' connections; each scenario runs once for each
 *     --seconds N            the duration of each fault; `--only quorum --seconds 600` is the long outage
 *     --checkout DIRECTORY   tests another built checkout
 *     --keep                 keeps the logs and the calls, as after a violation
 *
 * A missed goal is only printed. The exit status is 1 after a violation, such as a call that executed twice or a wrong
 * answer, and otherwise 3 if a scenario could not be completed. It needs root. However it exits, it leaves no link,
 * mount or process behind.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import { readArguments, refuse } from '../../../support/arguments.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';
import { enterNamespaces, isInNamespaces } from '../networks.ts';
import { violationsOf } from './analysis.ts';
import { clock } from './clock.ts';
import { drop, link, pause } from './lost-nodes.ts';
import { overload } from './overload.ts';
import { quorum } from './quorum.ts';
import { formatFigure, formatResult } from './report.ts';
import { controls, database, library, module } from './sick-nodes.ts';
import { Stage, VIAS, type Via } from './stage.ts';

const SCENARIOS = { library, module, database, link, pause, drop, quorum, clock, overload, controls };
type Name = keyof typeof SCENARIOS;
const NAMES = Object.keys(SCENARIOS) as Name[];
const USAGE =
  'npm test -- gauntlet calls [--only NAME,...] [--via daemon,gateway] [--seconds N] [--checkout DIRECTORY] [--keep]';
/** The time that late executions get to reach the recorder, and gateways to report their counts. */
const SETTLE_MS = 1500;
const SHOWN_VIOLATIONS = 10;

const { values, positionals } = readArguments(USAGE, {
  only: { type: 'string', default: NAMES.join() },
  via: { type: 'string', default: VIAS.join() },
  seconds: { type: 'string' },
  checkout: { type: 'string' },
  keep: { type: 'boolean', default: false },
});

function choicesOf<T extends string>(option: 'only' | 'via', known: readonly T[]): T[] {
  return values[option]
    .split(',')
    .map(
      (word) =>
        known.find((each) => each === word) ?? refuse(`--${option} takes ${known.join()}, not "${word}"`),
    );
}

if (positionals.length > 1) refuse(`unexpected argument "${positionals[1]}"\nusage: ${USAGE}`);
const names = choicesOf('only', NAMES);
const vias = choicesOf('via', VIAS);
if (values.seconds !== undefined && !/^[1-9]\d{0,4}$/.test(values.seconds))
  refuse(`--seconds takes a whole number from 1 to 99999, not "${values.seconds}"`);
const bundle = values.checkout === undefined ? BUNDLE : resolve(values.checkout, 'dist/fsched.js');
if (!existsSync(bundle)) refuse(`${bundle} is missing: run "npm run build" in its checkout`);

enterNamespaces();
if (!isInNamespaces())
  refuse('the scenarios need root, `ip`, and a kernel with network and mount namespaces');
let current = new AsyncDisposableStack();
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => {
    isInterrupted = true;
    void current.disposeAsync().finally(() => process.exit(130));
  });

async function keep({ cluster, caller, executions }: Stage): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-gauntlet-'));
  await writeFile(join(directory, 'calls.json'), JSON.stringify({ calls: caller.calls, executions }));
  for (const node of cluster.nodes) await writeFile(join(directory, `${node.name}.log`), node.logs);
  console.log(`  logs and calls: ${directory}`);
}

const summary: string[] = [];

async function play(name: Name, via: Via): Promise<void> {
  const scenario = SCENARIOS[name];
  const seconds = Number(values.seconds ?? scenario.seconds);
  const label = `${name} via ${via}`;
  console.log(`\n${label}, ${seconds} s: ${scenario.title}`);
  await using stack = new AsyncDisposableStack();
  current = stack;
  const stage = await Stage.create(via, bundle, stack);
  let isComplete = false;
  try {
    const result = await scenario.play(stage, 1000 * seconds);
    console.log(formatResult(stage.caller.calls, result).join('\n'));
    for (const note of stage.notes) console.log(`  note: ${note}`);
    for (const figure of result.figures)
      if (figure.goal?.isMet === false) summary.push(`${label.padEnd(21)}${formatFigure(figure)}`);
    await sleep(SETTLE_MS);
    await stage.checkVia();
    isComplete = true;
  } catch (error) {
    // The signal handler is removing the nodes, and then exits.
    if (isInterrupted) await new Promise(() => undefined);
    console.log(`  INCOMPLETE: ${messageOf(error)}`);
    summary.push(`${label.padEnd(21)}  INCOMPLETE`);
    process.exitCode ||= 3;
  }
  const violations = violationsOf(stage.caller.calls, stage.executions);
  for (const violation of violations.slice(0, SHOWN_VIOLATIONS)) console.log(`  VIOLATION: ${violation}`);
  console.log(`  ${violations.length} violations in ${stage.caller.calls.length} calls`);
  if (violations.length > 0) {
    summary.push(`${label.padEnd(21)}  ${violations.length} VIOLATIONS`);
    process.exitCode = 1;
  }
  if (values.keep || !isComplete || violations.length > 0) await keep(stage);
}

for (const name of names) for (const via of vias) await play(name, via);
console.log(`\n${summary.join('\n') || 'all goals are met'}`);
// An incomplete scenario may have left timers.
process.exit();
