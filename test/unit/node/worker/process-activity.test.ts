import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HandlerProcess } from '../../../../node/worker/handlers/handler-process.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { FakeResident } from '../../../support/fake-resident.ts';
import { FakeExecutor } from './fakes.ts';

test('a handler process counts as busy from a call to its response, and not during setup or cleanup', async () => {
  const clock = new FakeClock(0);
  const launched = Promise.withResolvers<FakeResident>();
  const process = new HandlerProcess(
    { id: 'p', workload: anInstance(), placement: { cpus: [0], enter: null } },
    {
      clock,
      onReady: () => undefined,
      admit: async () => {
        const user = await new FakeExecutor().allocateUser('resident', 1);
        return user.ok ? user : assert.fail(user.error.message);
      },
      gate: { enter: async () => undefined, leave: () => undefined },
      executor: {
        launchResident: async (...request) => {
          launched.resolve(new FakeResident(...request));
          return succeed(await launched.promise);
        },
      },
    },
  );
  const resident = await launched.promise;
  await settled();
  resident.onCall = () => undefined;
  resident.write('-', 'ready');
  process.acquire('run');
  await clock.pass(500);
  const ignore = (): void => undefined;
  process.session.submit({
    id: 'run',
    event: Buffer.from('{}'),
    traceparent: undefined,
    variables: {},
    onSend: () => 1000,
    onOutput: ignore,
    onResponse: ignore,
    onLost: ignore,
  });
  await clock.pass(3);
  resident.write('run', 'value', '1');
  await clock.pass(500);
  process.release('run');
  assert.deepEqual(process.activity, { busyMs: 3, callMs: 3, calls: 1 });
});
