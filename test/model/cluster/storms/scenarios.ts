/**
 * The fault simulations of whole nodes. In each, a cluster is founded and grows, and clients submit and read runs while
 * the scenario's faults last. Then all work must end, and all nodes must have the same state.
 */
import '../runtime/install.ts';
import { isTerminal } from '../../../../protocols/schema/run.ts';
import { Budgets } from './budgets.ts';
import { Callers } from './callers.ts';
import { Clients, PROGRAM } from './clients.ts';
import { Events } from './events.ts';
import { playOutage } from './outage.ts';
import { POISON, Processes } from './processes.ts';
import { ShortRuns } from './short-runs.ts';
import { playSickness } from './sickness.ts';
import { check, Stage, type Trace } from './stage.ts';

interface Cast {
  readonly stage: Stage;
  readonly processes: Processes;
  readonly callers: Callers;
  readonly shortRuns: ShortRuns;
  readonly events: Events;
}

const SCENARIOS = {
  storm: ({ stage }) => stage.storm(),
  async stormWithInstances({ stage, callers, shortRuns }) {
    await shortRuns.start();
    await callers.start();
    await stage.storm();
  },
  async stormWithEvents({ stage, events }) {
    await events.start();
    await stage.storm();
  },
  /** The only fault is a run that crashes every node that executes it. */
  async outbreak({ stage }) {
    await stage.calm();
    const body = { function_name: PROGRAM, parameters: { input_size: 1, kind: POISON } };
    const { run_id: id } = await stage.first.api.ok('POST', '/submit', body);
    const ended = () => stage.up.flatMap(({ parts }) => parts.stateStore.run(id) ?? []).find(isTerminal);
    await stage.until('end of the run that kills', () => ended() !== undefined);
    check(ended()?.state === 'failed', 'what kills is found', `it is ${ended()?.state}: ${ended()?.error}`);
  },
  async lostQuorum({ stage, callers }) {
    await callers.start();
    await playOutage(stage, callers);
  },
  async sickNodes({ stage, callers, processes }) {
    await callers.start();
    await playSickness(stage, callers, processes);
  },
} satisfies Record<string, (cast: Cast) => Promise<void>>;

export type Scenario = keyof typeof SCENARIOS;

/** The scenario that `npm run simulate -- storms` plays for a seed. */
export function scenarioOf(seed: number): Scenario {
  const rare = ({ 3: 'outbreak', 5: 'lostQuorum', 7: 'sickNodes', 9: 'stormWithEvents' } as const)[seed % 10];
  return rare ?? (seed % 2 === 0 ? 'stormWithInstances' : 'storm');
}

/**
 * Plays a scenario, and returns its statistics. `digest` is the fingerprint of the final state.
 * @throws Violation if an invariant is broken
 */
export async function play(scenario: Scenario, seed: number, trace: Trace = () => {}) {
  using stage = new Stage(seed, trace);
  await stage.found();
  const processes = new Processes(stage);
  const clients = new Clients(stage);
  const callers = new Callers(stage, processes);
  const budgets = new Budgets(stage, callers.handlers);
  const shortRuns = new ShortRuns(stage);
  const events = new Events(stage);

  await clients.start();
  await SCENARIOS[scenario]({ stage, processes, callers, shortRuns, events });
  for (const load of [callers, shortRuns, events]) load.stop();
  await stage.endFaults();
  await stage.pass(3_000);
  await clients.stop();
  await stage.until('end of all calls and instances', () => callers.isQuiet);
  await stage.until('end of all runs', () => isIdle(stage));

  const fingerprints = new Set(stage.nodes.map(({ parts }) => parts.stateStore.fingerprint()));
  const digest = [...fingerprints].join(' ');
  check(fingerprints.size === 1, 'tables are equal', digest);
  const [master] = stage.masters;
  check(master, 'liveness', 'no master in the end');
  const result = {
    ...(await clients.judge(master, processes.outputs)),
    invoked: callers.ended.filter(({ end }) => end === 'returned').length,
    moves: budgets.moves,
    pipelined: shortRuns.judge(master),
    events: events.judge(master),
    faults: stage.faults,
    digest,
  };
  await stage.pass(1);
  return result;
}

function isIdle({ nodes }: Stage): boolean {
  const all = nodes.map(({ parts }) => parts);
  const applied = new Set(all.map(({ consensus }) => consensus.status().appliedIndex));
  const states = all.map(({ stateStore }) => stateStore);
  return (
    applied.size === 1 && states.every((each) => each.activeRuns().length === 0 && each.deliveries.isEmpty)
  );
}
