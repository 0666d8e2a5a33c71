import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasEventSender } from '../../../../../node/cluster/state/event-senders.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { SETTINGS } from '../../master/triggers/queue-fixture.ts';
import { stateAtLevel } from './fixtures.ts';

test("a queue trigger sends events to its own function, and not to another tenant's namesake", () => {
  const { stateStore, apply } = stateAtLevel(SUPPORTED_LEVEL);
  apply(putTenant('red'));
  apply({ type: 'task-create', task: { ...handlerTask('shop'), id: 'shop' } });
  apply({ type: 'task-create', task: { ...handlerTask('shop'), id: 'of-red', tenant: 'red' } });
  apply({ type: 'task-create', task: { ...handlerTask('blog'), id: 'blog' } });
  const settings = { ...SETTINGS, tenant: 'default', functionName: 'shop' };
  const trigger = { id: 't', settings, secrets: [], revision: 1, createdAtMs: 1, createdBy: 'me' };
  assert.ok(apply({ type: 'trigger-put', trigger }).ok);
  assert.equal(hasEventSender(stateStore, { tenant: 'default', name: 'shop' }), true);
  assert.equal(hasEventSender(stateStore, { tenant: 'default', name: 'blog' }), false);
  assert.equal(hasEventSender(stateStore, { tenant: 'red', name: 'shop' }), false);
});
