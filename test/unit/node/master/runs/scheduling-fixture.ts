/** A scheduling loop with fake workers and a fake clock. */

import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import { Dispatcher } from '../../../../../node/master/runs/dispatcher.ts';
import { Reconciler } from '../../../../../node/master/runs/reconciler.ts';
import {
  SchedulingLoop,
  type SchedulingLoopDependencies,
} from '../../../../../node/master/runs/scheduling-loop.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import type { ControlRequest, ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { domainOf, memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

export const NODE_A = peerId('node-a');
export const NODE_B = peerId('node-b');

export function notice(node: string, ways = 16, cpus = 4): CapacityNotice {
  const ids = Array.from({ length: cpus }, (_, i) => i);
  return noticeOf(node, { cpus, domains: [domainOf({ cpus: ids, ways, freeWays: ways, wayBytes: 1 })] });
}

/** A scheduler over a real state store. Every proposal is applied at once, as if it had been committed. */
export function setUp(
  options: {
    readonly queueLimit?: number;
    readonly nodes?: readonly CapacityNotice[];
    readonly open?: typeof emptySecretService.open;
    readonly expected?: SchedulingLoopDependencies['expected'];
  } = {},
) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const statusCache = new NodeStatusCache({ commitIndex: () => 1, clock, logger: silentLogger });
  const nodes = options.nodes ?? [notice(NODE_A)];
  for (const node of nodes) {
    statusCache.receive(node);
    const member = memberOf(node.node);
    apply({ type: 'member-put', member });
  }
  const calls: { readonly to: string; readonly request: ControlRequest }[] = [];
  const answers = new Map<string, (request: ControlRequest) => ControlResponse | null>();
  const call: Mesh['call'] = async (to, request) => {
    calls.push({ to, request });
    const answer = answers.get(to)?.(request) ?? (answers.has(to) ? null : ({ type: 'ok' } as const));
    return answer ? succeed(answer) : fail({ code: 'UNREACHABLE', message: 'no route' });
  };
  const log: { delay?: Promise<void>; readonly proposed: Parameters<typeof apply>[0][] } = { proposed: [] };
  const propose = async (command: Parameters<typeof apply>[0]) => {
    log.proposed.push(command);
    if (log.delay) await log.delay;
    return succeed(apply(command));
  };
  const common = { stateStore, statusCache, propose, call, term: () => 1, clock, logger: silentLogger };
  const dispatcher = new Dispatcher({
    ...common,
    secretService: { ...emptySecretService, ...(options.open && { open: options.open }) },
    slowdowns: (_run, ways, cache) => [ways, cache.ways],
    memoryStallShare: () => 0,
  });
  let ids = 0;
  const random = { next: () => 0.5, id: () => `id${++ids}` };
  const scheduler = new SchedulingLoop(
    { queueLimit: options.queueLimit ?? 10 },
    {
      ...common,
      self: NODE_A,
      consensus: { status: () => emptyStatus(NODE_A) },
      dispatcher,
      expected: options.expected ?? (() => null),
      random,
    },
  );
  const reconciler = new Reconciler({ ...common, dispatcher });
  const dispatched = (): string[] =>
    calls.flatMap(({ to, request }) =>
      request.type === 'dispatch' ? [`${request.dispatch.runId}@${to}`] : [],
    );
  const reportAll = (): void => {
    for (const [i, node] of nodes.entries())
      statusCache.receive({ ...node, sequence: Math.round(clock.monotonicMs()) + 2 + i });
  };
  scheduler.start();
  return {
    log,
    stateStore,
    apply,
    statusCache,
    clock,
    answers,
    calls,
    scheduler,
    reconciler,
    dispatched,
    reportAll,
  };
}

/** Makes the domain the best fit for every run. */
export const bestFit = (domain: CapacityNotice['domains'][number]): CapacityNotice['domains'][number] => ({
  ...domain,
  ways: 63,
  freeWays: 63,
});
