/** Makes one node sick under direct calls, and then cuts one link. Checks that calls go elsewhere. */
import { EJECTION } from '../../../../node/master/scheduler/outliers.ts';
import type { FakeClock } from '../../../support/fake-clock.ts';
import { Violation } from '../checker.ts';
import type { Prng } from '../prng.ts';
import type { Callers, EndedCall, Sickness } from './instances.ts';
import type { Network } from './network.ts';
import type { WholeNode } from './node.ts';

const FAULT_MS = 15_000;
/** Each of these gets several calls a second, so its failures are noticed within `SETTLING_MS`. */
const BUSY = ['free', 'limited', 'quota-a'];
const SETTLING_MS = 10_000;

export interface SicknessWorld {
  readonly clock: FakeClock;
  readonly random: Prng;
  readonly network: Network;
  readonly callers: Callers;
  readonly nodes: readonly WholeNode[];
}

export async function playSickness({ clock, random, network, callers, nodes }: SicknessWorld): Promise<void> {
  const warning = (): string => nodes.map(({ master }) => master?.budgets.healthWarning ?? '').join('');
  const watch = async (forMs: number): Promise<EndedCall[]> => {
    const ended: EndedCall[] = [];
    callers.onEnd = (call) => ended.push(call);
    await clock.pass(forMs);
    return ended;
  };
  const expect = (isTrue: boolean, property: string, detail = ''): void => {
    if (!isTrue) throw new Violation(property, detail);
  };
  const never = (calls: readonly EndedCall[], failure: string, property: string): void => {
    const found = calls.find((each) => each.failure === failure);
    expect(found === undefined, property, `${found?.task.name} through ${found?.node.id}`);
  };
  const busiest = (): WholeNode => nodes.reduce((a, b) => (b.handlers.alive > a.handlers.alive ? b : a));
  const infect = (sick: readonly WholeNode[], sickness: Sickness | null): void => {
    for (const { handlers } of sick) handlers.infect(sickness);
  };

  await clock.pass(random.between(1000, 3000));
  const damaged = busiest();
  infect([damaged], 'library');
  never(await watch(FAULT_MS), 'init', 'a call that did not start is served by a healthy node');
  const name = damaged.stateStore.member(damaged.id)?.name;
  expect(warning().includes(`fail on ${name}, so`), 'health names the sick node and no other', warning());
  infect([damaged], null);

  const isolated = busiest();
  infect([isolated], 'database');
  await clock.pass(SETTLING_MS);
  const late = (await watch(EJECTION['calls-failed'].firstMs - SETTLING_MS - 5000)).filter(({ task }) =>
    BUSY.includes(task.name),
  );
  const failed = late.filter(({ failure }) => failure === 'exception').length;
  expect(failed <= late.length / 5, 'calls leave a node on which they fail', `${failed} of ${late.length}`);
  infect([isolated], null);

  const [one, other] = nodes.filter(({ master }) => master === null);
  if (one === undefined || other === undefined) throw new Violation('liveness', 'no two followers');
  await clock.pass(2000);
  network.cut(one.id, other.id);
  network.cut(other.id, one.id);
  await clock.pass(7000);
  never(await watch(5000), 'NodeLost', 'calls go around a cut link');
  network.heal();
}
