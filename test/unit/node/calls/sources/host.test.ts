/** Under which permit the event source thread does each piece of work. No connection is opened. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import type { Permit } from '../../../../../node/base/net/permit.ts';
import {
  type Assignment,
  type FromHost,
  MAX_PREFETCHED_BYTES,
  SourceHost,
} from '../../../../../node/calls/sources/host.ts';
import type { SourceContext } from '../../../../../node/calls/sources/types.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { aSource, SQS, settingsOf } from './fixtures.ts';

const permitOf = (tenant: string, rules: string[] = []) => aPermit({ rules: [{ tenant, rules }] });
const accessOf = (tenant: string) => ({
  ...aSource({ settings: settingsOf({ sqs: SQS }, { tenant }) }),
  credentials: {},
});
const assignmentOf = (tenant: string, rules?: string[]): Assignment => ({
  id: tenant,
  access: accessOf(tenant),
  permit: permitOf(tenant, rules),
  concurrency: 1,
  obstacle: null,
});

function setUp() {
  const scopes = new AsyncLocalStorage<{ permit: Permit }>();
  /** The scope in which each step took place. */
  const seen = new Map<string, { permit: Permit } | undefined>();
  const note = (step: string) => void seen.set(step, scopes.getStore());
  const sent: FromHost[] = [];
  const pools = new Map<string, SourceContext['prefetched']>();
  const host = new SourceHost({
    confine(permit) {
      const scope = { permit };
      return {
        run: (work) => scopes.run(scope, work),
        follow: (next) => void Object.assign(scope, { permit: next }),
        excepted: () => (scope.permit.isExempt ? 'refusal' : null),
      };
    },
    async connect({ settings: { tenant }, prefetched }) {
      pools.set(tenant, prefetched);
      note(`${tenant} connects`);
      return {
        check: async () => {},
        backlog: async () => ({ messages: 0, partitions: null }),
        next: (signal) => new Promise(() => signal.addEventListener('abort', () => note(`${tenant} stops`))),
        eventOf: unexpected,
        close: async () => {},
      };
    },
    async sendToQueue({ use }) {
      note(`${use.tenant} sends`);
      return succeed(undefined);
    },
    send: (message) => sent.push(message),
    callGateway: unexpected,
    clock: new FakeClock(),
    random: { next: () => 0, id: () => 'id' },
  });
  const assign = (...assignments: Assignment[]) => {
    host.receive({ type: 'assign', assignments, hasTenants: true });
    return settled();
  };
  return { host, assign, sent, pools, permitAt: (step: string) => seen.get(step)?.permit };
}

test('each consumer has its own permit, which follows its assignment', async () => {
  const { assign, permitAt } = setUp();
  await assign(assignmentOf('acme', ['public']), assignmentOf('beta'));
  assert.deepEqual(permitAt('acme connects'), permitOf('acme', ['public']));
  assert.deepEqual(permitAt('beta connects'), permitOf('beta'));
  await assign(assignmentOf('acme'), assignmentOf('beta'));
  assert.deepEqual(permitAt('acme connects'), permitOf('acme'));
});

test('a consumer is stopped under its permit', async () => {
  const { assign, permitAt } = setUp();
  await assign(assignmentOf('acme'));
  await assign();
  assert.deepEqual(permitAt('acme stops'), permitOf('acme'));
});

test('a check and a message each have the permit of their request', async () => {
  const { host, permitAt } = setUp();
  host.receive({ type: 'check', request: 1, access: accessOf('acme'), permit: permitOf('acme') });
  const sending = {
    use: { tenant: 'beta', purpose: 'events' } as const,
    queue: settingsOf().sqs ?? assert.fail(),
    credentials: {},
    message: { body: '', attributes: {} },
  };
  host.receive({ type: 'send', request: 2, sending, permit: permitOf('beta') });
  await settled();
  assert.deepEqual(permitAt('acme connects'), permitOf('acme'));
  assert.deepEqual(permitAt('beta sends'), permitOf('beta'));
});

test('a report names a connection that only an exception admits', async () => {
  const { assign, sent } = setUp();
  await assign({ ...assignmentOf('acme'), permit: aPermit({ isExempt: true }) });
  assert.partialDeepStrictEqual(sent.at(-1), { reports: [{ id: 'acme', excepted: 'refusal' }] });
});

test('all consumers share one pool for their fetched records', async () => {
  const { assign, pools } = setUp();
  await assign(assignmentOf('acme'), assignmentOf('beta'));
  pools.get('acme')?.add('acme', MAX_PREFETCHED_BYTES);
  assert.equal(pools.get('beta')?.remaining('beta'), MAX_PREFETCHED_BYTES / 4);
});
