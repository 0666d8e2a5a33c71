import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLostSites } from '../../../../../node/master/problems/sites.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';

test("routes are broken without their function, even if another tenant's has its name", () => {
  const { stateStore, deploy, run } = domainState();
  deploy('web');
  deploy('web#acme', {}, { tenant: 'acme' });
  const routes = [aRoute('GET /', { functionName: 'web' })];
  run({ type: 'routes-put', routeSet: aRouteSet({ tenant: 'acme', routes }) });
  assert.deepEqual([...findLostSites(stateStore)], []);
  run({ type: 'task-delete', taskId: 'web-acme' });
  assert.partialDeepStrictEqual(
    [...findLostSites(stateStore)],
    [{ code: 'route-broken', subject: { tenant: 'acme', name: 'shop' } }],
  );
});

test('a URL is broken while the alias that its newest version calls is missing', () => {
  const { stateStore, deploy } = domainState();
  deploy('web', { url: 'public', urlAlias: 'live' });
  assert.partialDeepStrictEqual(
    [...findLostSites(stateStore)],
    [{ code: 'route-broken', functionName: 'web', isOutage: true }],
  );
  assert.match([...findLostSites(stateStore)][0]?.details ?? '', /fsched alias set web@live 1"/);
  deploy('web#2', { url: 'public' });
  assert.deepEqual([...findLostSites(stateStore)], []);
});
