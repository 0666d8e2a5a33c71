/** The order in which the arrays of several tenants reach the log. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ArrayDependencies } from '../../../../../node/master/arrays/context.ts';
import { ArrayController } from '../../../../../node/master/arrays/controller.ts';
import { ArrayIntake } from '../../../../../node/master/arrays/intake.ts';
import type { ArraySpec } from '../../../../../protocols/schema/array.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { arraySpec, stateAtLevel, TASK } from '../../cluster/state/fixtures.ts';

/** Every submission is refused, so a step of the controller is one commit that fails some of an array's items. */
function setUp() {
  const { stateStore, apply } = stateAtLevel(7);
  for (const name of ['a', 'a.x', 'a.y', 'b']) apply(putTenant(name));
  const clock = new FakeClock();
  /** The array of each command. */
  const commits: string[] = [];
  const errors: unknown[] = [];
  const dependencies: ArrayDependencies = {
    stateStore,
    clock,
    logger: { ...silentLogger, error: (fields) => void errors.push(fields) },
    random: { next: unexpected, id: unexpected },
    statusCache: { get: unexpected },
    scheduler: { queueRoom: () => 1000 },
    secretService: {
      seal: unexpected,
      open: (owner) => (owner === 'array broken' ? unexpected() : succeed([])),
    },
    runs: {
      validate: async () => succeed(undefined),
      submit: async () => fail({ code: 'BAD_REQUEST', message: 'refused' }),
    },
    async propose(command) {
      await settled();
      if ('arrayId' in command) commits.push(command.arrayId);
      return succeed(apply(command));
    },
  };
  const create = (id: string, tenant: string, changes: Partial<ArraySpec> = {}): void => {
    const array = arraySpec({
      id,
      tenant,
      taskId: TASK.id,
      range: { first: 1, step: 1, parameters: '{}' },
      ...changes,
    });
    assert.ok(apply({ type: 'array-create', array }).ok);
  };
  const advance = async (): Promise<void> => {
    const controller = new ArrayController(dependencies);
    controller.start();
    clock.advance(1000);
    for (let turn = 0; turn < 30; turn++) {
      await settled();
      clock.advance(0);
    }
    controller.stop();
  };
  return { dependencies, commits, errors, create, advance };
}

test('tenants take turns at adding items to arrays', async () => {
  const { dependencies, commits, create } = setUp();
  const tenants = ['a', 'a.x', 'a.y', 'b'];
  for (const tenant of tenants) create(tenant, tenant, { range: null });
  const intake = new ArrayIntake(dependencies);
  await Promise.all(tenants.map((id) => intake.append(id, 0, ['1'])));
  assert.deepEqual(commits, ['a', 'b', 'a.x', 'a.y']);
});

test("an array gets a step after each step of another tenant's arrays, which take turns too", async () => {
  const { commits, create, advance } = setUp();
  for (const tenant of ['a', 'a.x', 'a.y']) create(tenant, tenant, { size: 100 });
  create('b', 'b', { size: 150 });
  await advance();
  assert.deepEqual(commits, ['a', 'b', 'a.x', 'b', 'a.y', 'b', 'a', 'a.x', 'a.y']);
});

test('an error in the step of one array does not stop the others', async () => {
  const { commits, errors, create, advance } = setUp();
  create('broken', 'a');
  create('b', 'b');
  await advance();
  assert.deepEqual(commits, ['b']);
  assert.partialDeepStrictEqual(errors, [{ arrayId: 'broken' }]);
});
