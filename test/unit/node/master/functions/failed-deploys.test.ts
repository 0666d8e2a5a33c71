import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FAILURE_LIMITS, FailedDeploys } from '../../../../../node/master/functions/failed-deploys.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';
import { setUp } from './deploy-fixture.ts';

test('a failed deployment is recorded with its name, stage and run, until a success supersedes it', async (t) => {
  const { functions, deploy, build, complete } = setUp(t);
  const files = { 'fsched.json': '{"name": "shop"}' };
  const failing = deploy('flask', { files });
  const run = await build(null);
  assert.equal(await failing, 'UNPROCESSABLE');
  assert.equal(await deploy('', { config: { handler: 'no.such' } }), 'BAD_REQUEST');
  const { service } = functions;
  const request = { tenant: 'default', secrets: [], upgrade: false };
  await service.deploy({ ...request, config: { image: 'registry.test/team/web:1' } });
  await service.deploy({ tenant: 'default', name: 'typo', changes: {}, mayKeepSecrets: true });
  await complete('flask', { files });
  const update = { tenant: 'default', name: 'shop', changes: {}, mayKeepSecrets: true };
  await service.deploy(update, undefined, async () => fail({ code: 'TOO_LARGE', message: 'full' }));
  assert.deepEqual(
    service.failures.list().map((each) => [each.functionName, each.stage, each.runId, each.superseded]),
    [
      ['shop', 'commit', null, false],
      ['web', 'inspect', null, false],
      ['f', 'inspect', null, false],
      ['shop', 'resolve', run.id, true],
    ],
  );
});

const TENANTS = Array.from({ length: 30 }, (_, index) => `t${index}`);

function records() {
  const { stateStore, apply } = stateWithTask();
  const create = (name: string, createdAtMs: number) =>
    apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs } });
  for (const name of TENANTS) create(name, 1);
  const ports = { clock: { nowMs: () => 0 }, random: { id: () => 'id' } };
  const failures = new FailedDeploys({ ...ports, stateStore });
  const add = (tenant: string, message = 'm') =>
    failures.add({ tenant, functionName: 'f', stage: 'verify', runId: null }, { message });
  return { apply, create, failures, add };
}

test('failed deployments are bounded for each tenant, in total and in size', () => {
  const { failures, add } = records();
  add('t0', `start${'x'.repeat(400)}cause\n${'y'.repeat(20_000)}end`);
  for (let count = 0; count < 30; count++) add('t1', `${count}`);
  const listed = failures.list();
  assert.deepEqual([listed.length, listed[0]?.output, listed[19]?.output], [21, '29', '10']);
  const { summary = '', output = '' } = listed[20] ?? {};
  assert.deepEqual([summary.length, output.length], [300, FAILURE_LIMITS.outputCharacters]);
  assert.match(summary, /^startx+…x+cause$/);
  assert.match(output, /^start.*end$/s);
  for (const tenant of TENANTS) for (let count = 0; count < 20; count++) add(tenant);
  assert.equal(failures.list().length, FAILURE_LIMITS.total);
});

test("a tenant inherits no failures from a deleted namesake, and does not supersede another's", () => {
  const { apply, create, failures, add } = records();
  for (const tenant of ['default', 't0', 't1', 't2', 'unknown']) add(tenant);
  for (const name of ['t0', 't1']) apply({ type: 'tenant-delete', name });
  for (const name of ['t0', 'default']) create(name, 2);
  failures.supersede('t2', 'f');
  assert.deepEqual(
    failures.list().map(({ tenant, superseded }) => [tenant, superseded]),
    [
      ['t2', true],
      ['default', false],
    ],
  );
});

test("the failures of many sub-tenants do not displace another tenant's", () => {
  const { create, failures, add } = records();
  add('t0');
  for (const name of TENANTS) {
    create(`t1.${name}`, 1);
    for (let count = 0; count < 20; count++) add(`t1.${name}`);
  }
  assert.equal(failures.list()[FAILURE_LIMITS.total - 1]?.tenant, 't0');
});
