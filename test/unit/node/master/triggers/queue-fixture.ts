import assert from 'node:assert/strict';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import type { Credentials, Delivery, Message } from '../../../../../node/base/net/broker.ts';
import type { OutsideUse } from '../../../../../node/base/net/outbound-policy.ts';
import type { CurrentPermit } from '../../../../../node/base/net/permit.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import { TriggerService } from '../../../../../node/master/triggers/queue/service.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../../../protocols/schema/secret.ts';
import type { TriggerSettings } from '../../../../../protocols/schema/trigger.ts';
import { permitFor } from '../../../../support/builders/permits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, spec, stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';

export const SETTINGS: TriggerSettings = {
  name: 'jobs',
  tenant: 'default',
  functionName: TASK.name,
  url: 'amqp://broker.invalid',
  queue: 'jobs',
  deadLetterQueue: null,
  prefetch: 4,
  maxSlowdown: null,
  timeLimitMs: null,
};
export const REQUEST = {
  settings: SETTINGS,
  credentials: { username: 'u', password: 'p' },
  createdBy: 'root',
};
export const MESSAGE: Message = {
  body: Buffer.from('1'),
  id: null,
  replyTo: 'replies',
  correlationId: null,
  traceparent: null,
  redelivered: false,
  nearsDeliveryLimit: false,
  failures: 0,
};

/** A trigger on a fake broker. `events` lists what the broker has accepted. */
export async function setUp(level = 3, settings: Partial<TriggerSettings> = {}) {
  const { stateStore, apply } = stateAtLevel(level);
  const clock = new FakeClock();
  const events: string[] = [];
  const world = {
    queueFull: false,
    refusesReplies: false,
    deliver: (_: Delivery) => {},
    disconnect: () => {},
    closed: AbortSignal.abort(),
    sessions: 0,
    /** The error with which queue checks and new sessions fail. */
    fault: null as Error | null,
    blocked: null as string | null,
    hasKey: true,
    /** If set, every proposal returns this outcome. */
    proposal: null as Awaited<ReturnType<Propose>> | null,
    connections: [] as { credentials: () => Credentials; permit: CurrentPermit; signal: AbortSignal }[],
    /** The uses for which a permit has been requested. */
    uses: [] as OutsideUse[],
  };
  const runCount = () => [...stateStore.runs()].length;
  let ids = 0;
  const stored = new Map<string, Secret[]>();
  const service = new TriggerService({
    permitFor(use) {
      world.uses.push(use);
      return permitFor(use);
    },
    stateStore,
    clock,
    logger: silentLogger,
    random: { next: () => 0, id: () => `id${++ids}` },
    statusCache: { get: () => undefined },
    propose: async (command) => world.proposal ?? succeed(apply(command)),
    secretService: {
      async seal(owner, secrets) {
        if (!world.hasKey) return fail({ code: 'UNAVAILABLE', message: 'no key' });
        stored.set(owner, [...secrets]);
        return succeed([]);
      },
      open: (owner) =>
        world.hasKey ? succeed(stored.get(owner) ?? []) : fail({ code: 'NO_KEY', message: '' }),
    },
    watch: new RunWatch({ stateStore, clock }),
    readOutput: async () => new Uint8Array(),
    runs: {
      async submit({ idempotencyKey }) {
        if (world.queueFull) return fail({ code: 'QUEUE_FULL', message: 'full' });
        const { runId = '' } = apply({
          type: 'run-create',
          spec: spec(`run${runCount() + 1}`, { idempotencyKey, createdAtMs: clock.nowMs() }),
          assignment: assignment(),
        });
        return succeed(stateStore.run(runId) ?? assert.fail());
      },
    },
    async connectBroker(_address, { credentials, permit }, signal) {
      world.connections.push({ credentials, permit, signal });
      return {
        get blocked() {
          return world.blocked;
        },
        async check() {
          if (world.fault) throw world.fault;
        },
        async consume(deliver) {
          if (world.fault) throw world.fault;
          const session = new AbortController();
          world.sessions += 1;
          Object.assign(world, {
            deliver,
            closed: session.signal,
            disconnect: () => session.abort(new Error('closed')),
          });
          return session.signal;
        },
      };
    },
  });
  /** Lets every pending retry happen. */
  const pass = async () => {
    await settled();
    clock.advance(10_000);
    await settled();
  };
  const deliver = (changes: Partial<Delivery> = {}) => {
    const { closed } = world;
    world.deliver({
      ...MESSAGE,
      async reply() {
        if (world.refusesReplies) throw world.fault ?? new Error('refused');
        events.push('reply');
      },
      copyTo: async () => void events.push('dead letter'),
      settle: (how) => !closed.aborted && events.push(how) > 0,
      ...changes,
    });
    return pass();
  };
  service.start();
  const created = await service.create({ ...REQUEST, settings: { ...SETTINGS, ...settings } });
  await pass();
  const status = () => service.view(stateStore.triggers.all()[0] ?? assert.fail()).status;
  return { stateStore, apply, clock, status, service, created, world, events, deliver, pass, runCount };
}
