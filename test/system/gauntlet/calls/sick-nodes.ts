/** Scenarios in which a node responds but its functions fail, and controls in which no node is to blame. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { InstanceList } from '../../../../client/index.ts';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { byClient, isFailed, neverStarted, sentIn } from './analysis.ts';
import { blockService, damagePython } from './faults.ts';
import { PackageCopy } from './python.ts';
import { atMost, expected, type Figure, inSeconds, noneFails, within, yesOrNo } from './report.ts';
import { DATABASE_ADDRESS } from './services.ts';
import type { Scenario, Stage, Workload } from './stage.ts';
import {
  PYTHON,
  slowestRecoveryMs,
  startCalls,
  startThreeNodes,
  suffer,
  timeUntil,
  WORKLOADS,
} from './three-nodes.ts';

/** How long to wait, after the repair, for a warning to go away. */
const CLEARING_MS = 90_000;
/** A busy test machine causes these warnings. */
const UNRELATED = /event loop/;

/** Returns the health warnings that name one of these nodes. */
async function warningsAbout(nodes: readonly DaemonProcess[], asked: DaemonProcess): Promise<string[]> {
  const reasons: readonly string[] = (await asked.get('/cluster')).json.health?.reasons ?? [];
  return reasons.filter(
    (reason) => !UNRELATED.test(reason) && nodes.some(({ name }) => reason.includes(name)),
  );
}

/** Watches for health warnings about some nodes, other than those that existed before the fault. */
async function watchHealth(nodes: readonly DaemonProcess[], asked: DaemonProcess) {
  const earlier = await warningsAbout(nodes, asked);
  const current = async (): Promise<string[]> =>
    (await warningsAbout(nodes, asked)).filter((reason) => !earlier.includes(reason));
  let first: string | undefined;
  let afterMs = Number.POSITIVE_INFINITY;
  return {
    async watch(forMs: number): Promise<void> {
      afterMs = await timeUntil(forMs, async () => {
        [first] = await current();
        return first !== undefined;
      });
    },
    /** @param goal whether health should name a node, or null if either is right */
    async figures(goal: boolean | null): Promise<Figure[]> {
      const what = 'health names a node';
      const seen = yesOrNo(first !== undefined);
      const named = goal === null ? { what, seen } : expected(what, seen, yesOrNo(goal));
      if (first === undefined) return [named];
      const warning = { what: `the warning, after ${inSeconds(afterMs)}`, seen: first };
      if (goal === false) return [named, warning];
      const clearedMs = await timeUntil(CLEARING_MS, async () => (await current()).length === 0);
      return [named, warning, within('the warning goes away after the repair', clearedMs, CLEARING_MS)];
    },
  };
}

/** Deploys a new version, and returns the outcome. */
async function redeploy(stage: Stage, node: DaemonProcess): Promise<Figure[]> {
  const { status, json } = await stage.tryDeploy(node, {
    ...PYTHON,
    settings: { environment: { NEW: '1' } },
  });
  // A version that fails to load also goes live if the previous one fails too.
  const isLoaded = status < 300 && json.verification === 'loaded';
  const figure = expected('a deploy during the fault loads its version', yesOrNo(isLoaded), 'yes');
  const response = `${status} ${json.message ?? json.warnings}`.replace(/\s+/g, ' ').slice(0, 200);
  return isLoaded ? [figure] : [figure, { what: 'its response', seen: response }];
}

const damaged = (name: string, title: string): Scenario => ({
  title,
  seconds: 20,
  async play(stage, faultMs) {
    const copy = stage.stack.use(new PackageCopy(name));
    const roles = await startThreeNodes(stage, { host: { command: copy.command } });
    const { host, master, entry } = roles;
    await startCalls(stage, roles);
    const health = await watchHealth([host], master);
    const deploying = sleep(faultMs / 2).then(() => redeploy(stage, entry));
    const fault = await suffer(stage, faultMs, {
      ...damagePython(copy, host),
      during: () => Promise.all([health.watch(faultMs), deploying]),
    });
    const healthFigures = await health.figures(true);
    await stage.caller.finish();
    const calls = sentIn(stage.caller.calls, fault).filter((call) => call.name !== 'node');
    const escaped = calls.find((call) => call.endedAtMs < fault.untilMs && stage.nodeOf(call) === host.name);
    assert.equal(escaped, undefined, `Python still works on ${host.name}`);
    const failed = neverStarted(calls.filter(isFailed), stage.executions);
    const figures = [atMost('Python calls that failed and never started', failed.length, 0, calls.length)];
    return { fault, figures: [...figures, ...healthFigures, ...(await deploying)] };
  },
});

export const library = damaged(
  'encodings',
  "the host's Python library is damaged, so that Python cannot start",
);
export const module = damaged('xml', "the host's Python library lacks a package that the handlers import");

export const database: Scenario = {
  title: 'the database is unreachable from the host',
  seconds: 20,
  async play(stage, faultMs) {
    const roles = await startThreeNodes(stage);
    const { host, master } = roles;
    await startCalls(stage, roles, { query: true });
    const health = await watchHealth([host], master);
    const fault = await suffer(stage, faultMs, {
      ...blockService(stage, host, DATABASE_ADDRESS),
      during: () => health.watch(faultMs),
    });
    const healthFigures = await health.figures(null);
    await stage.caller.finish();
    const calls = sentIn(stage.caller.calls, fault);
    assert.ok(calls.some(isFailed), `${host.name} still reaches the database`);
    const failures = byClient(calls)
      .values()
      .map((own) => own.filter(isFailed).length);
    const figures = [
      atMost('failed calls of the worst function', Math.max(...failures), 10),
      within('the calls of all functions go elsewhere', slowestRecoveryMs(stage, fault), faultMs),
    ];
    return { fault, figures: [...figures, ...healthFigures] };
  },
};

const FAILING: readonly Workload[] = ['load', 'call'].map((when) => ({
  name: `fails-${when}`,
  settings: { verify: false, environment: { FAILS: when } },
}));
/** These clients together send three bad events for each good one. */
const BAD_CLIENTS = Array.from({ length: 3 }, () => ({
  ...PYTHON,
  label: 'bad-events',
  event: { bad: true },
}));
/** One instance serves these rates. A second one may be needed to learn that the function fails elsewhere too. */
const MAX_INSTANCES = 2;

export const controls: Scenario = {
  title: 'two functions fail everywhere, and a client sends bad events',
  seconds: 20,
  async play(stage, faultMs) {
    const roles = await startThreeNodes(stage);
    const { master, entry } = roles;
    for (const workload of FAILING) await stage.deploy(master, workload);
    await startCalls(stage, roles);
    const health = await watchHealth(stage.cluster.nodes, master);
    const most = new Map([...FAILING, PYTHON].map(({ name }) => [name, 0]));
    const countInstances = async (): Promise<boolean> => {
      const { instances = [] }: Partial<InstanceList> = (await master.get('/instances')).json;
      for (const [name, count] of most)
        most.set(name, Math.max(count, instances.filter((each) => each.function_name === name).length));
      return false;
    };
    const fault = await suffer(stage, faultMs, {
      inject: () => stage.caller.start(entry, [...FAILING, ...BAD_CLIENTS]),
      during: () => Promise.all([health.watch(faultMs), timeUntil(faultMs, countInstances)]),
      repair: () => stage.caller.finish(),
    });
    const calls = sentIn(stage.caller.calls, fault);
    const good = calls.filter(({ client }) => WORKLOADS.some(({ name }) => name === client));
    assert.ok(
      calls.every((call) => good.includes(call) || isFailed(call)),
      'a call that must fail succeeded',
    );
    const nodesOf = (name: string): Set<string> =>
      new Set(calls.flatMap((call) => (call.name === name && stage.nodeOf(call)) || []));
    const figures = [
      noneFails('failed calls of the other clients', good),
      ...(await health.figures(false)),
      ...[...most].map(([name, count]) => atMost(`most instances of ${name}`, count, MAX_INSTANCES)),
      ...['fails-call', PYTHON.name].map((name) => ({
        what: `nodes that executed ${name}`,
        seen: String(nodesOf(name).size),
      })),
    ];
    return { fault, figures };
  },
};
