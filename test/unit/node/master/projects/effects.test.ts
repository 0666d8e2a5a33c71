/** The effects of projects that need the scope `operate`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Authorize } from '../../../../../node/master/access/effects.ts';
import type { ProjectRequest } from '../../../../../node/master/projects/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { SQS, settingsOf } from '../../calls/sources/fixtures.ts';
import { OWNER, ROUTE, requestOf, setUp } from './fixtures.ts';

const source = (name: string, functionName = 'b', paused = false) => ({
  settings: settingsOf({ sqs: SQS }, { name, functionName }),
  paused,
});
const BASE = {
  functions: requestOf('1').functions.map((each) => ({ ...each, alias: null })),
  eventSources: [source('jobs')],
  http: { routes: [{ ...ROUTE, functionName: 'a' }] },
};
const refuse: Authorize = async (effects) =>
  effects.length === 0 ? succeed(undefined) : fail({ code: 'FORBIDDEN', message: effects.join('; ') });

async function deployed() {
  const world = setUp(8);
  assert.equal(await world.deploy('1', BASE), 'ok');
  const addDomain = () => {
    const name = 'shop.example.com';
    world.apply({ type: 'domain-grant-put', grant: { pattern: name, tenant: 'default', createdAtMs: 0 } });
    const target = { type: 'routes', name: OWNER.name } as const;
    assert.ok(
      world.apply({ type: 'domain-put', domain: { name, tenant: 'default', target, updatedAtMs: 0 } }).ok,
    );
  };
  return { ...world, addDomain };
}

test('a refused deployment names its effect, and prepares and changes nothing', async () => {
  const cases: readonly (readonly [Partial<ProjectRequest>, string])[] = [
    [{ eventSources: [] }, 'delete the trigger jobs'],
    [{ eventSources: [source('jobs', 'a')] }, 'change the trigger jobs'],
    [{ eventSources: [source('jobs', 'b', true)] }, 'change the trigger jobs'],
    [{ eventSources: [source('jobs'), source('more')] }, 'create the trigger more'],
    [{ http: null }, 'detach the domain shop.example.com'],
    [{ functions: requestOf('2').functions }, 'set the alias a@live'],
  ];
  for (const [changes, effect] of cases) {
    const { said, addDomain, proposed, disposed } = await deployed();
    addDomain();
    assert.equal(await said('2', { ...BASE, ...changes, authorize: refuse }), effect);
    assert.equal(proposed.length, 1);
    assert.deepEqual(disposed.toSorted(), ['a-1', 'b-1']);
  }
});

test('new code beside an unchanged trigger and domain needs no permission, and nor do schedules and routes', async () => {
  const withDomain = await deployed();
  withDomain.addDomain();
  const functions = BASE.functions.map((each) => ({ ...each, fileName: '2' }));
  assert.equal(await withDomain.deploy('2', { ...BASE, functions, authorize: refuse }), 'ok');
  const { deploy } = await deployed();
  assert.equal(await deploy('1', { ...BASE, schedules: [], http: null, authorize: refuse }), 'ok');
});

test('an effect that arises during the builds needs permission too', async () => {
  const { service, addDomain, stateStore } = await deployed();
  const answer = service.deploy(requestOf('1', { ...BASE, http: null, authorize: refuse }));
  addDomain();
  assert.partialDeepStrictEqual(await answer, { error: { code: 'FORBIDDEN' } });
  assert.ok(stateStore.routeSets.named(OWNER));
});

test('deleting a project needs permission only for its triggers and domains', async () => {
  const { service, deploy, addDomain, stateStore } = await deployed();
  addDomain();
  assert.partialDeepStrictEqual(await service.delete(OWNER, refuse), {
    error: { message: 'delete the trigger jobs; detach the domain shop.example.com' },
  });
  assert.ok(stateStore.projects.named(OWNER));
  await deploy('1', { ...BASE, eventSources: [], http: null });
  await deploy('1', { ...BASE, eventSources: [] });
  assert.ok((await service.delete(OWNER, refuse)).ok, 'the domain is already detached');
});
