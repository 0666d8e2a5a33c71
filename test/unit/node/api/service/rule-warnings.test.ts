/** No test here opens a connection or asks a name server. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  exceptionWarnings,
  LOOKUP_PATIENCE_MS,
  ruleWarnings,
} from '../../../../../node/api/service/rule-warnings.ts';
import { queuesOf } from '../../../../../node/cluster/state/outside-uses.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const NAMES: Readonly<Record<string, string>> = { localhost: '127.0.0.1', 'meta.test': '169.254.169.254' };

async function warningsOf(rules: readonly string[], unreported: string[] = []): Promise<string[]> {
  const clock = new FakeClock();
  const warnings = ruleWarnings(rules, {
    machines: {
      apis: () => [{ ranges: ['127.0.0.1', '10.0.0.2'], port: 8200 }],
      unreported: () => unreported,
    },
    lookup: async (name) =>
      name === 'slow.test' ? new Promise(() => {}) : [{ address: NAMES[name] ?? assert.fail('unknown') }],
    clock,
  });
  await clock.pass(LOOKUP_PATIENCE_MS);
  return warnings;
}

test('an address, a range or a name that opens the API or a metadata service says what it gives away', async () => {
  for (const rule of [
    '127.0.0.1',
    '127.0.0.1:8200',
    '10.0.0.0/8',
    '[::ffff:10.0.0.2]:8200',
    'localhost:8200',
  ])
    assert.match((await warningsOf([rule])).join(), /opens the cluster's API/, rule);
  for (const rule of ['169.254.169.254:80', '128.0.0.0/1', '100.64.0.0/10', 'fd00::/8', '64:ff9b::/96'])
    assert.match((await warningsOf([rule])).join(), /opens .*metadata.*credentials/, rule);
  assert.equal((await warningsOf(['0.0.0.0/1'])).length, 2);
});

test('other rules cause no warning', async () => {
  const rules = [
    'public',
    '127.0.0.1:5432',
    '10.0.0.0/8:443',
    '10.0.3.0/24',
    'localhost:80',
    'unknown.test:8200',
  ];
  assert.deepEqual(await warningsOf(rules), []);
});

test('a name never opens a metadata service', async () => {
  assert.match((await warningsOf(['meta.test:80'])).join(), /metadata service, which stays closed/);
});

test('a name server that hangs delays the warnings only briefly', async () => {
  const [slow, local] = await warningsOf(['slow.test:1', 'localhost:8200']);
  assert.match(slow ?? '', /slow\.test:1 was not checked/);
  assert.match(local ?? '', /opens/);
});

test('public names a few of the members whose other addresses are unknown', async () => {
  assert.match((await warningsOf(['public:443'], ['a'])).join(), /mesh addresses of a,/);
  assert.match((await warningsOf(['public'], [...'abcd'])).join(), /of a, b, c and others/);
  assert.deepEqual(await warningsOf(['10.0.3.0/24'], ['a']), []);
  assert.equal((await warningsOf(['10.0.3.0/24', 'public'], ['a'])).length, 1);
});

test('names without a reply delay neither each other nor the warnings', async () => {
  const clock = new FakeClock();
  const late = Promise.withResolvers<[]>();
  const asked: string[] = [];
  const warnings = ruleWarnings(['a.test:1', 'b.test:1', 'c.test:1'], {
    machines: { apis: () => [], unreported: () => [] },
    lookup: (name) => {
      asked.push(name);
      return late.promise;
    },
    clock,
  });
  await clock.pass(LOOKUP_PATIENCE_MS);
  assert.equal((await warnings).length, 3);
  assert.deepEqual(asked, ['a.test', 'b.test', 'c.test']);
});

test('none is warned of an exception for the events of the tenant or a sub-tenant', () => {
  const uses = queuesOf(
    { ...handlerTask('f'), tenant: 'acme.web' },
    { deadLetterQueue: 'https://sqs.test/1/q' },
  );
  const warns = (tenant: string, rules: string[], isExempt = true) =>
    exceptionWarnings(tenant, rules, { outsideUses: () => uses, isExempt: () => isExempt }).length > 0;
  assert.equal(warns('acme', []), true);
  assert.equal(warns('acme', [], false), false);
  assert.equal(warns('acme', ['public']), false);
  assert.equal(warns('beta', []), false);
});
