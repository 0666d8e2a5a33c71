/** The master's event source service and coordinator, on one state with fake secrets and brokers. */
import assert from 'node:assert/strict';
import { SourceCoordinator } from '../../../../../node/master/sources/coordinator.ts';
import { type SourceRequest, SourceService } from '../../../../../node/master/sources/service.ts';
import type { ConsumerReport } from '../../../../../protocols/schema/event-source.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { memberOf } from '../../../../support/builders/entities.ts';
import { stalledStatusOf } from '../../../../support/builders/stalled-status.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { aReport, settingsOf } from '../../calls/sources/fixtures.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';

export const JOBS = { tenant: 'default', name: 'jobs' };
const KEY = 'a'.repeat(32);
const sealed = (name: string) => ({ name, size: 0, sealed: { keyId: KEY, box: '' } });

export function setUp(level = 5) {
  const state = domainState(level);
  state.run({ type: 'cluster-key-put', id: KEY, removals: 0 });
  const environment = [
    { name: 'AWS_ACCESS_KEY_ID', value: 'plain' },
    { name: 'OTHER', value: 'x' },
  ];
  state.deploy(
    'work',
    {},
    { environment, secrets: [sealed('env:AWS_SECRET_ACCESS_KEY'), sealed('env:PRIVATE')] },
  );
  const world = {
    problem: null as string | null,
    origin: { topicId: 'c/1', ends: [5] },
    hasKey: true,
    /** Every secret is padded to this size. */
    secretBytes: 0,
    drained: '',
    removed: '',
    stalled: '',
    checked: [] as object[],
  };
  const { stateStore } = state;
  let ids = 0;
  const dependencies = {
    stateStore,
    clock: new FakeClock(),
    statusCache: { get: (id: string) => (id === world.stalled ? stalledStatusOf(id) : undefined) },
    random: { id: () => ['jobs', 'more'][ids++] ?? 'x' },
    propose: async (command: Parameters<typeof state.apply>[0]) => succeed(state.apply(command)),
    async checkSource({ credentials }: { credentials: object }) {
      world.checked.push(credentials);
      return world.problem === null ? succeed(world.origin) : fail(world.problem);
    },
    secretService: {
      seal: async (_: string, secrets: readonly { name: string }[]) =>
        succeed(secrets.map(({ name }) => sealed(name))),
      open: (owner: string, secrets: readonly { name: string }[]) =>
        world.hasKey
          ? succeed(
              secrets.map(({ name }) => ({ name, value: Buffer.from(owner.padEnd(world.secretBytes)) })),
            )
          : fail({ code: 'NO_KEY', message: '' } as const),
    },
  };
  const service = new SourceService(dependencies);
  const put = async (request: Partial<SourceRequest> = {}) => {
    const answer = await service.put({ settings: settingsOf(), by: 'root', ...request });
    return answer.ok ? 'OK' : answer.error.code;
  };
  const elect = () => {
    const members = {
      member: (id: string) => (id === world.removed ? undefined : memberOf(id, { name: id.toUpperCase() })),
      isDrained: (id: string) => id === world.drained,
    };
    const store = {
      eventSources: stateStore.eventSources,
      tenants: stateStore.tenants,
      secretStores: stateStore.secretStores,
      taskNamed: stateStore.taskNamed.bind(stateStore),
      ...members,
    };
    const coordinator = new SourceCoordinator({ ...dependencies, stateStore: store });
    /** Returns the node's orders as ID:CONCURRENCY. */
    const sync = (node: string, report?: Partial<ConsumerReport>, isLeaving = false) => {
      const reply = coordinator.sync(node, {
        type: 'source-sync',
        reports: report ? [aReport(report)] : [],
        isLeaving,
      });
      return reply.type === 'source-sync'
        ? reply.orders.map(({ id, concurrency }) => `${id}:${concurrency}`).join()
        : '';
    };
    return {
      coordinator,
      sync,
      status: () => coordinator.statusOf(stateStore.eventSources.get('jobs') ?? assert.fail()),
    };
  };
  return { ...state, ...dependencies, dependencies, world, service, put, elect };
}
