/** The limit on deployments in progress. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DeployJobs, MAX_ACTIVE_PER_TENANT } from '../../../../../node/master/functions/deploy-jobs.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

test('sub-tenants do not multiply the deployments in progress', async () => {
  const started: string[] = [];
  const deploy = ({ tenant }: { tenant: string }) => new Promise<never>(() => started.push(tenant));
  const jobs = new DeployJobs({
    stateStore: stateWithTask().stateStore,
    clock: new FakeClock(),
    service: { deploy },
  });
  for (let at = 0; at < 2 * MAX_ACTIVE_PER_TENANT; at++)
    void jobs.deploy({ tenant: `a.s${at}` }, 'key', null);
  void jobs.deploy({ tenant: 'b' }, 'key', null);
  assert.deepEqual(started.slice(MAX_ACTIVE_PER_TENANT), ['b']);
});
