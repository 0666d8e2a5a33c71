/** The scenario in which only the host survives. The clients call it directly. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Call, isFailed, lastSentMs, recoveryMs, sentIn } from './analysis.ts';
import { killPythonInstances } from './python.ts';
import { expected, type Figure, inSeconds, noneFails, within } from './report.ts';
import type { Scenario, Stage, Workload } from './stage.ts';
import { nodesWith, type Roles, startCalls, startThreeNodes, suffer, WORKLOADS } from './three-nodes.ts';

/** Deployed, but without an instance until it is first called during the outage. */
const COLD: Workload = { name: 'cold', isPublic: true, settings: { verify: false } };
/** Its instance is on a node that dies. */
const ORPHAN: Workload = { ...COLD, name: 'orphan' };
/** A revoked token may work for this long. */
const TOKEN_BOUND_MS = 30_000;
/** The share of the outage after which instances crash and `COLD` is called. By default, this is after the bound. */
const LATE_SHARE = 0.75;
const MAX_PLACEMENTS = 5;

/** The master usually places a new version on the node at which its first call enters. */
async function placeOrphan(stage: Stage, { host, master }: Roles): Promise<void> {
  for (let tries = 0; tries < MAX_PLACEMENTS; tries += 1) {
    await stage.deploy(master, {
      ...ORPHAN,
      settings: { verify: false, environment: { TRY: String(tries) } },
    });
    const call = await stage.caller.call(master, ORPHAN);
    if (!isFailed(call) && stage.nodeOf(call) !== host.name) return;
  }
  assert.fail(`${ORPHAN.name} was always placed on ${host.name}`);
}

export const quorum: Scenario = {
  title: 'two of three nodes are killed',
  seconds: 45,
  async play(stage, faultMs) {
    const roles = await startThreeNodes(stage);
    const { host, master, entry } = roles;
    const { caller } = stage;
    await stage.deploy(master, COLD);
    await startCalls(stage, { ...roles, entry: host });
    await placeOrphan(stage, roles);
    assert.deepEqual(await nodesWith(stage, [COLD]), [], `${COLD.name} has an instance`);

    let crashedAtMs = 0;
    let restartedAtMs = 0;
    let killed = 0;
    let readiness = 0;
    const fault = await suffer(stage, faultMs, {
      inject: () => Promise.all([master, entry].map((node) => node.kill('SIGKILL'))),
      async during() {
        // Calls before the outage would give it an instance here too.
        caller.start(host, [ORPHAN]);
        await sleep(LATE_SHARE * faultMs);
        readiness = (await host.get('/readyz/calls')).status;
        crashedAtMs = performance.now();
        killed = killPythonInstances(host);
        caller.start(host, [COLD]);
      },
      async repair() {
        await Promise.all([master, entry].map((node) => node.start()));
        restartedAtMs = performance.now();
      },
    });
    await caller.finish();

    const callsOf = (workloads: readonly Workload[]): Call[] =>
      caller.calls.filter(({ name }) => workloads.some((each) => each.name === name));
    const publicCalls = callsOf(WORKLOADS.filter(({ isPublic }) => isPublic));
    const tokenCalls = callsOf(WORKLOADS.filter(({ isPublic }) => !isPublic));
    const late = { ...fault, fromMs: crashedAtMs };
    const after = { fromMs: restartedAtMs, untilMs: performance.now() };
    // A call that is in progress when its instance is killed must fail.
    const early = sentIn(publicCalls, fault).filter(({ endedAtMs }) => endedAtMs < crashedAtMs);
    const served = tokenCalls.filter((call) => !isFailed(call));
    const figures: Figure[] = [
      noneFails('failed public calls, before the instances crash', early),
      { what: 'Python instances that still ran, and were killed', seen: String(killed) },
      noneFails('failed public calls, after they crash', sentIn(publicCalls, late)),
      noneFails('failed public calls of a cold function', sentIn(callsOf([COLD]), late)),
      within(
        'a public function of a dead node is served again',
        recoveryMs(callsOf([ORPHAN]), fault),
        faultMs,
      ),
      within('the last token call that succeeded', lastSentMs(served, fault), TOKEN_BOUND_MS),
      expected('the status of /readyz/calls', String(readiness), '200'),
      {
        what: 'all calls are served again, after the restart',
        seen: inSeconds(recoveryMs(caller.calls, after)),
      },
    ];
    return { fault, figures };
  },
};
