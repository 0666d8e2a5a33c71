import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ClusterService,
  type ClusterServiceDependencies,
} from '../../../../../node/api/service/cluster-service.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { ofFunction, type Problem, THE_CLUSTER } from '../../../../../protocols/schema/problem.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

type Problems = Partial<Record<'own' | 'found' | 'confirmed', readonly Problem[]>>;

/** Returns the codes in the master's view of the cluster. */
function codesShown({ own = [], found = [], confirmed = [] }: Problems) {
  const dependencies = {
    stateStore: stateWithTask().stateStore,
    consensus: { status: () => ({ ...emptyStatus('a'), leader: 'a' }), violations: () => [] },
    mesh: { duplicatePeers: () => [] },
    clusterId: () => null,
    clock: new FakeClock(),
    ownProblems: () => own,
    master: () => ({
      volumes: { health: { problems: () => [] } },
      finder: { found },
      notifier: { confirmed },
    }),
  };
  const service = new ClusterService(dependencies as unknown as ClusterServiceDependencies);
  return service.view().health.problems?.map(({ code }) => code);
}

test('the view has a tentative problem only if it was confirmed earlier', () => {
  const found = [{ ...ofFunction('calls-failing', { name: 'shop' }, ''), isTentative: true }];
  assert.deepEqual(codesShown({ found }), []);
  assert.deepEqual(codesShown({ found, confirmed: found }), ['calls-failing']);
});

test("the master does not add its node's problems, which the node's status already has", () => {
  const own: Problem[] = [
    { code: 'disk-low', subject: { kind: 'node', tenant: null, name: 'a' }, details: '' },
    { code: 'archive-failing', subject: THE_CLUSTER, details: '' },
  ];
  assert.deepEqual(codesShown({ own }), ['archive-failing']);
});
