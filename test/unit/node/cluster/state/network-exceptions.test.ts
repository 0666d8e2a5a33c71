import assert from 'node:assert/strict';
import { test } from 'node:test';
import { useOfQueue, useOfSource, useOfTrigger } from '../../../../../node/cluster/state/outside-uses.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { aSource, KAFKA, settingsOf } from '../../calls/sources/fixtures.ts';
import { SETTINGS } from '../../master/triggers/queue-fixture.ts';
import { earliestState, restoredFrom, TASK } from './fixtures.ts';

const level = 10;
const QUEUE = 'https://sqs.test/1/queue';
const ARN = 'arn:aws:sqs:eu-west-1:1:queue';

function setUp() {
  const { stateStore, apply } = earliestState();
  let versions = 0;
  const raise = (to: number) => apply({ type: 'feature-level', level: to, members: [] });
  const setRules = (name: string, network?: string[]) =>
    apply({
      type: 'tenant-put',
      tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: 1, ...(network && { network }) },
    });
  const deploy = (deadLetterQueue: string, more: Partial<Task> = {}): Task => {
    const task = {
      ...TASK,
      id: `v${++versions}`,
      name: 'work',
      tenant: 'acme',
      settings: { deadLetterQueue },
      ...more,
    };
    assert.ok(apply({ type: 'task-create', task }).ok);
    return task;
  };
  const isExempt = (task: Task, store = stateStore) =>
    store.isExempt(useOfQueue(task, task.settings?.deadLetterQueue ?? ''));
  raise(level - 1);
  setRules('acme', ['10.0.0.1']);
  return { stateStore, apply, raise, setRules, deploy, isExempt };
}

test('a destination from before the feature is exempt, also in later versions and snapshots, and no other is', () => {
  const { stateStore, raise, setRules, deploy, isExempt } = setUp();
  const stored = deploy(QUEUE);
  assert.equal(stateStore.isExempt(useOfQueue(stored, `${QUEUE}2`)), true, 'older nodes would deliver it');
  setRules('beta');
  const withoutRules = deploy(QUEUE, { tenant: 'beta' });
  raise(level);
  assert.equal(isExempt(deploy(QUEUE)), true);
  assert.equal(isExempt(stored, restoredFrom(stateStore.snapshot())), true);
  assert.equal(isExempt(deploy(`${QUEUE}2`)), false);
  assert.equal(isExempt(withoutRules), false);
  assert.equal(isExempt(deploy(QUEUE, { name: 'other' })), false);
  assert.equal(stateStore.isExempt({ tenant: 'acme', purpose: 'keys', setting: `work ${QUEUE}` }), false);
});

test("an ARN's exception does not follow a new endpoint in the function's variables", () => {
  const { raise, deploy, isExempt } = setUp();
  const at = (value: string, name = 'AWS_ENDPOINT_URL') => ({ environment: [{ name, value }] });
  deploy(ARN, at('http://old.test'));
  const plain = deploy(QUEUE);
  raise(level);
  assert.equal(isExempt(deploy(ARN, at('http://old.test'))), true);
  assert.equal(isExempt(deploy(ARN, at('http://new.test'))), false);
  assert.equal(isExempt(deploy(ARN, at('http://old.test', 'AWS_ENDPOINT_URL_SQS'))), false);
  assert.equal(isExempt({ ...plain, ...at('http://new.test') }), true);
});

test('exceptions outlast an added rule, and end with a removed one, also for sub-tenants', () => {
  const { raise, setRules, deploy, isExempt } = setUp();
  setRules('acme.web');
  setRules('beta', []);
  const ofChild = deploy(QUEUE, { tenant: 'acme.web' });
  const ofOther = deploy(QUEUE, { tenant: 'beta' });
  raise(level);
  setRules('acme', ['10.0.0.1']);
  setRules('acme', ['10.0.0.2', '10.0.0.1']);
  setRules('acme.web');
  assert.equal(isExempt(ofChild), true);
  setRules('acme', ['10.0.0.2']);
  assert.equal(isExempt(ofChild), false);
  assert.equal(isExempt(ofOther), true);
});

test("a sub-tenant's first rules end its exceptions", () => {
  const { raise, setRules, deploy, isExempt } = setUp();
  setRules('acme.web');
  const ofParent = deploy(QUEUE);
  const ofChild = deploy(QUEUE, { tenant: 'acme.web' });
  raise(level);
  setRules('acme.web', ['public']);
  assert.equal(isExempt(ofChild), false);
  assert.equal(isExempt(ofParent), true);
});

test('a change of the tenant ends the exceptions that no stored version needs', () => {
  const { apply, raise, setRules, deploy, isExempt } = setUp();
  const deleted = deploy(`${QUEUE}1`);
  const earlier = deploy(`${QUEUE}2`);
  deploy(`${QUEUE}3`);
  raise(level);
  assert.ok(apply({ type: 'task-delete', taskId: deleted.id }).ok);
  setRules('acme', ['10.0.0.1']);
  assert.equal(isExempt(deleted), false);
  assert.equal(isExempt(earlier), true);
});

test('the newest version and those of aliases are current, and a tenant without rules has no uses', () => {
  const { stateStore, apply, setRules, deploy } = setUp();
  setRules('beta');
  const source = { registry: 'registry.test', repository: 'app' };
  const image = { source, sha256: '0'.repeat(64), variants: [imageVariant()] };
  for (const tenant of ['acme', 'beta']) {
    deploy(`${QUEUE}1`, { tenant });
    const aliased = deploy(`${QUEUE}2`, { tenant });
    deploy(`${QUEUE}3`, { tenant, deployment: { handler: null, dependencies: null, image } });
    assert.ok(
      apply({ type: 'alias-put', alias: aliasOf('work', aliased.id, { tenant }), replaces: null }).ok,
    );
  }
  const settings = settingsOf({ kafka: KAFKA }, { tenant: 'beta' });
  assert.ok(apply({ type: 'event-source-put', source: aSource({ settings }), replaces: null }).ok);
  assert.deepEqual(
    stateStore
      .outsideUses()
      .flatMap(({ isCurrent, subject, urls }) =>
        isCurrent ? `${subject.tenant} ${subject.name} ${urls(() => ({}))}` : [],
      ),
    [`acme work ${QUEUE}3`, 'acme work https://registry.test', `acme work@live ${QUEUE}2`],
  );
});

test("an ARN's secret endpoint is the same setting only while versions inherit the secret", () => {
  const stored = { ...TASK, secrets: [{ name: 'env:AWS_ENDPOINT_URL', size: 1, sealed: null }] };
  assert.deepEqual(
    useOfQueue({ ...stored, id: 'next', secretsFrom: stored.id }, ARN),
    useOfQueue(stored, ARN),
  );
  assert.notDeepEqual(useOfQueue({ ...stored, id: 'next' }, ARN), useOfQueue(stored, ARN));
});

test("the next tenant of a name has none of the last one's exceptions", () => {
  const { apply, raise, deploy, isExempt } = setUp();
  const task = deploy(QUEUE);
  raise(level);
  assert.ok(apply({ type: 'task-delete', taskId: task.id }).ok);
  assert.ok(apply({ type: 'tenant-delete', name: 'acme' }).ok);
  assert.equal(isExempt(task), false);
});

test('event sources and issuers are listed with their other ends, and are exempt too', () => {
  const { stateStore, apply, raise, deploy } = setUp();
  deploy(QUEUE);
  const settings = settingsOf({ kafka: KAFKA }, { tenant: 'acme' });
  assert.ok(apply({ type: 'event-source-put', source: aSource({ settings }), replaces: null }).ok);
  const login = { name: 'login', type: 'jwt', issuers: ['https://login.test'] } as const;
  const routeSet = aRouteSet({
    tenant: 'acme',
    routes: [aRoute('GET /', { functionName: 'work' })],
    authorizers: [login, { ...login, name: 'direct', jwksUri: 'https://keys.test' }],
  });
  assert.ok(apply({ type: 'routes-put', routeSet }).ok);
  raise(level);

  const current = stateStore.outsideUses().filter(({ isCurrent }) => isCurrent);
  assert.deepEqual(
    current.map(({ subject, use, urls }) => `${subject.kind} ${use.purpose} ${urls(() => ({}))}`),
    [
      `destination events ${QUEUE}`,
      'trigger events kafka://broker:9092',
      'routes keys https://login.test',
      'routes keys https://keys.test',
    ],
  );
  assert.ok(current.every(({ use }) => stateStore.isExempt(use)));
  const moved = settingsOf(
    { kafka: { ...KAFKA, brokers: ['broker:9092', 'other:9092'] } },
    { tenant: 'acme' },
  );
  assert.equal(stateStore.isExempt(useOfSource(moved)), false);
  assert.equal(stateStore.isExempt(useOfSource({ ...settings, name: 'other' })), false);
});

test("an ARN's exception does not follow an endpoint in a new secret variable", () => {
  const { raise, deploy, isExempt } = setUp();
  const stored = deploy(ARN);
  raise(level);
  const secrets = [{ name: 'env:AWS_ENDPOINT_URL', size: 1, sealed: null }];
  assert.equal(isExempt(stored), true);
  assert.equal(isExempt({ ...stored, secrets }), false);
});

test('a queue trigger from before the feature is exempt', () => {
  const { stateStore, apply, raise, deploy } = setUp();
  const settings = { ...SETTINGS, tenant: 'acme', functionName: deploy(QUEUE).name };
  const trigger = { id: 'jobs', settings, secrets: [], revision: 1, createdAtMs: 1, createdBy: 'root' };
  assert.ok(apply({ type: 'trigger-put', trigger }).ok);
  raise(level);
  assert.equal(stateStore.isExempt(useOfTrigger(settings)), true);
  assert.equal(stateStore.isExempt(useOfTrigger({ ...settings, url: 'amqp://other.test' })), false);
  assert.equal(stateStore.isExempt(useOfTrigger({ ...settings, name: 'other' })), false);
});

test("an image's registry from before the feature is exempt", () => {
  const { stateStore, raise, deploy } = setUp();
  const source = { registry: 'registry.test', repository: 'app' };
  const image = { source, sha256: '0'.repeat(64), variants: [imageVariant()] };
  deploy(QUEUE, { deployment: { handler: null, dependencies: null, image } });
  raise(level);
  assert.equal(stateStore.isExempt({ tenant: 'acme', purpose: 'pull', setting: 'registry.test' }), true);
});

test("a destination from Lambda's API from before the feature is exempt", () => {
  const { stateStore, apply, raise, deploy } = setUp();
  const task = deploy(QUEUE);
  const resource = {
    tenant: 'acme',
    functionName: 'work',
    alias: null,
    tags: [],
    url: null,
    statements: [],
    eventConfigs: [{ version: null, config: { onFailure: ARN }, updatedAtMs: 1 }],
  };
  assert.ok(apply({ type: 'lambda-resource-put', resource, revision: 'r2' }).ok);
  raise(level);
  assert.equal(stateStore.isExempt(useOfQueue(task, ARN)), true);
});
