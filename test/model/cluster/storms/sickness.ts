/** Makes one node sick under direct calls, and then cuts one link. Checks that calls go elsewhere. */
import { EJECTION } from '../../../../node/master/scheduler/outliers.ts';
import type { SimulatedNode } from '../node.ts';
import { BUSY, type Callers, type EndedCall } from './callers.ts';
import { type Processes, residentsOf } from './processes.ts';
import { check, type Stage } from './stage.ts';

const FAULT_MS = 15_000;
/** Each busy function gets several calls a second, so its failures are noticed within this time. */
const SETTLING_MS = 10_000;

export async function playSickness(stage: Stage, { ended }: Callers, processes: Processes): Promise<void> {
  const { nodes, random, world } = stage;
  const watch = async (forMs: number): Promise<EndedCall[]> => {
    const before = ended.length;
    await stage.pass(forMs);
    return ended.slice(before);
  };
  const never = (calls: readonly EndedCall[], words: string, property: string): void => {
    for (const { node, handler, end, text } of calls)
      check(end !== 'failed' || !text.includes(words), property, `${handler.name} through ${node.name}`);
  };
  const busiest = (): SimulatedNode =>
    nodes.reduce((a, b) => (residentsOf(b).length > residentsOf(a).length ? b : a));

  await stage.pass(random.between(1000, 3000));
  const damaged = busiest();
  processes.infect(damaged, 'library');
  never(await watch(FAULT_MS), '(init)', 'a call that did not start is served by a healthy node');
  const master = await stage.master();
  const { text: health } = await master.api.request('GET', '/healthz');
  check(health.includes(`fail on ${damaged.name}, so`), 'health names the sick node and no other', health);
  processes.infect(damaged, null);

  const isolated = busiest();
  processes.infect(isolated, 'database');
  await stage.pass(SETTLING_MS);
  const watched = await watch(EJECTION['calls-failed'].firstMs - SETTLING_MS - 5000);
  const late = watched.filter(({ handler }) => BUSY.includes(handler.name));
  const failed = late.filter(({ text }) => text.includes('(exception)')).length;
  check(failed <= late.length / 5, 'calls leave a node on which they fail', `${failed} of ${late.length}`);
  processes.infect(isolated, null);

  const [one, other] = nodes.filter((node) => node !== master);
  check(one && other, 'liveness', 'no two followers');
  await stage.pass(2000);
  world.network.cut(one, other);
  world.network.cut(other, one);
  await stage.pass(7000);
  never(await watch(5000), 'its node was lost', 'calls go around a cut link');
}
