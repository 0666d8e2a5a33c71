import assert from 'node:assert/strict';
import { test } from 'node:test';
import { queuesOf } from '../../../../../node/cluster/state/outside-uses.ts';
import {
  ExcludedUses,
  LOOKUP_PATIENCE_MS,
  REVIEW_MS,
} from '../../../../../node/master/access/excluded-uses.ts';
import type { SourceSettings } from '../../../../../protocols/schema/event-source.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { settingsOf } from '../../calls/sources/fixtures.ts';

const NAMES: Record<string, string[]> = {
  'public.test': ['192.0.2.1'],
  'private.test': ['10.0.4.5'],
  'mixed.test': ['10.0.4.5', '192.0.2.1'],
};

function setUp(rules: string[] | null, ...queues: string[]) {
  const clock = new FakeClock();
  const taskOf = (deadLetterQueue: string) => ({
    ...handlerTask('work'),
    tenant: 'acme',
    settings: { deadLetterQueue },
  });
  const world = {
    rules,
    isExempt: false,
    isCurrent: true,
    asked: [] as string[],
    excepted: [] as { settings: SourceSettings; refusal: string }[],
  };
  const excluded = new ExcludedUses({
    clock,
    excepted: () => world.excepted,
    stateStore: {
      outsideUses: () =>
        queues
          .flatMap((queue) => queuesOf(taskOf(queue), taskOf(queue).settings))
          .map((each) => ({ ...each, isCurrent: world.isCurrent })),
    },
    permitFor: async ({ tenant }) =>
      aPermit({
        allowed: ['10.0.4.0/24'],
        rules: world.rules === null ? [] : [{ tenant, rules: world.rules }],
        isExempt: world.isExempt,
      }),
    variablesOf: () => ({ AWS_ENDPOINT_URL: 'http://private.test:4566' }),
    async lookup(name) {
      world.asked.push(name);
      return NAMES[name]?.map((address) => ({ address })) ?? new Promise(() => {});
    },
  });
  excluded.start();
  const review = async () => {
    await clock.pass(REVIEW_MS + LOOKUP_PATIENCE_MS);
    return excluded.problems().map(({ details }) => details);
  };
  return { world, excluded, taskOf, review };
}

test('an excluded destination is one problem that names the rule, until the rule is added', async () => {
  const queues = ['public.test', 'mixed.test', 'hangs.test', 'private.test', 'private.test'];
  const { world, excluded, review } = setUp(['public'], ...queues.map((host) => `https://${host}/1/queue`));
  assert.deepEqual(await review(), [
    "it cannot be reached, because private.test:443 is outside the tenant's network rules; an admin can allow it with: fsched tenants set acme --network +private.test:443",
  ]);
  assert.partialDeepStrictEqual(excluded.problems(), [
    {
      code: 'outside-rules',
      subject: { kind: 'destination', tenant: 'acme', name: 'work' },
      functionName: 'work',
    },
  ]);
  world.rules = ['public', 'private.test:443'];
  assert.deepEqual(await review(), []);
});

test('a destination that works by an exception says so, also that of an earlier version', async () => {
  const { world, review } = setUp(['public'], 'arn:aws:sqs:eu-west-1:1:queue', 'http://10.0.9.9/1/queue');
  world.isExempt = true;
  const [admitted = '', refused = ''] = await review();
  assert.match(admitted, /^only an exception .*\+private.test:4566$/);
  assert.match(refused, /^it cannot be reached.*\+10.0.9.9:80$/);
  world.isCurrent = false;
  assert.deepEqual(await review(), [admitted, refused]);
  world.isExempt = false;
  assert.deepEqual(await review(), []);
});

test('nothing is looked up for a tenant without rules, or with none', async () => {
  const { world, review } = setUp(null, 'https://private.test/1/queue', 'http://10.0.9.9/1/queue');
  assert.deepEqual(await review(), []);
  world.rules = [];
  assert.equal((await review()).length, 2);
  assert.deepEqual(world.asked, []);
});

test('an address is not looked up, and a metadata service gets no advice', async () => {
  const { world, review } = setUp(['public'], 'http://169.254.169.254/1/queue');
  assert.match(String(await review()), /keep it closed/);
  world.rules = [];
  assert.match(String(await review()), /keep it closed/);
  assert.deepEqual(world.asked, []);
});

test('a deploy is warned of its own excluded destinations', async () => {
  const { excluded, taskOf } = setUp(['public']);
  assert.deepEqual(await excluded.warningsOf(taskOf('https://public.test/1/queue')), []);
  const [warning = ''] = await excluded.warningsOf(taskOf('https://private.test/1/queue'));
  assert.match(warning, /^a destination of work: it cannot be reached.*\+private.test:443$/);
});

test("a consumer's connection that only an exception admits is a problem of its trigger", () => {
  const { world, excluded } = setUp(['public']);
  world.excepted = [
    { settings: settingsOf(undefined, { functionName: 'work@live' }), refusal: 'it is refused' },
  ];
  assert.deepEqual(excluded.problems(), [
    {
      code: 'outside-rules',
      subject: { kind: 'trigger', tenant: 'default', name: 'jobs' },
      functionName: 'work',
      details: 'only an exception from before the upgrade admits it, because it is refused',
    },
  ]);
});
