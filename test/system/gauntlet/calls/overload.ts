/** The scenario in which one node with one CPU gets more calls than it can serve. It needs an idle machine. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { readAllowedCpus } from '../../../../node/llc/cpu-list.ts';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { goodput, isFailed, latencyOf } from './analysis.ts';
import { type Figure, inSeconds, noneFails } from './report.ts';
import type { Scenario, Stage, Workload } from './stage.ts';

const WORK: Workload = { name: 'work', event: { cpu_ms: 100 } };
const LOAD_FACTOR = 2;
const PATIENCE_MS = 2000;
const GOAL = 0.85;
/** The first calls of an overload find a short queue, so the steady state is measured after this share of it. */
const FILLING_SHARE = 0.25;
/** The burst is as many calls as the node serves in this time. */
const BURST_SECONDS = 6;
/** Enough clients to keep the CPU busy. */
const CLOSED_LOOP_CLIENTS = 3;

/** Returns the calls per second that the node serves to clients that wait for each response. */
async function measureCapacity({ caller }: Stage, node: DaemonProcess, forMs: number): Promise<number> {
  const fromMs = performance.now();
  const loop = async (): Promise<void> => {
    while (performance.now() - fromMs < forMs) {
      const call = await caller.call(node, WORK);
      assert.ok(!isFailed(call), `a call failed before the overload: ${call.body}`);
    }
  };
  await Promise.all(Array.from({ length: CLOSED_LOOP_CLIENTS }, loop));
  return goodput(caller.calls, { fromMs, untilMs: performance.now() });
}

export const overload: Scenario = {
  title: 'one node gets twice its capacity from clients that wait 2 s, and then a burst from patient clients',
  seconds: 20,
  async play(stage, faultMs) {
    const { caller } = stage;
    const cpu = (await readAllowedCpus())?.at(-1) ?? 0;
    const node = await stage.addNode({ command: ['taskset', '--cpu-list', String(cpu)] });
    await stage.deploy(node, WORK);
    // The first measurement only starts the instances.
    await measureCapacity(stage, node, 1500);
    const capacity = await measureCapacity(stage, node, 4000);

    const fromMs = performance.now();
    const fault = { fromMs, untilMs: fromMs + faultMs };
    const gapMs = (): number => (-Math.log(1 - Math.random()) * 1000) / (LOAD_FACTOR * capacity);
    for (let atMs = fromMs + gapMs(); atMs < fault.untilMs; atMs += gapMs()) {
      await sleep(Math.max(0, atMs - performance.now()));
      void caller.call(node, { ...WORK, label: 'impatient', patienceMs: PATIENCE_MS });
    }
    await caller.finish();
    const patient = { ...WORK, label: 'patient' };
    const size = Math.round(BURST_SECONDS * capacity);
    const burst = await Promise.all(Array.from({ length: size }, () => caller.call(node, patient)));

    const impatient = caller.calls.filter(({ client }) => client === 'impatient');
    const shareFrom = (what: string, fromMs: number): Figure => {
      const share = goodput(impatient, { ...fault, fromMs }) / capacity;
      return {
        what,
        seen: `${Math.round(100 * share)} %`,
        goal: { text: `${100 * GOAL} %`, isMet: share >= GOAL },
      };
    };
    const wasted = impatient.filter((call) => isFailed(call) && stage.nodeOf(call) !== undefined);
    const figures = [
      { what: 'capacity', seen: `${capacity.toFixed(1)} calls/s` },
      shareFrom('share of the capacity that is answered in time', fromMs),
      shareFrom('the same once the queue stands', fromMs + FILLING_SHARE * faultMs),
      { what: 'calls that executed although their client gave up', seen: String(wasted.length) },
      noneFails('failed calls of the burst', burst),
      { what: 'the burst took', seen: inSeconds(Math.max(...burst.map(latencyOf))) },
    ];
    return { fault, figures };
  },
};
