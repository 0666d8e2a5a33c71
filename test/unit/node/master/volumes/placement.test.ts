import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Host, placeVolume } from '../../../../../node/master/volumes/placement.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { MAX_VOLUMES_PER_TENANT } from '../../../../../protocols/schema/volume.ts';
import { peerId } from '../../../../support/builders/entities.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { aVolume, putVolume } from '../../../../support/builders/volumes.ts';
import { NODE_B } from '../runs/scheduling-fixture.ts';
import { codeOf, problemOf, volumeCluster } from './fixture.ts';

const host = (name: string, mib: number): Host => ({
  node: peerId(`node-${name}`),
  name,
  spareDiskBytes: mib * MIB,
});

test('a volume goes to the node with the most space that can mount it', () => {
  const { stateStore } = volumeCluster();
  const place = (...hosts: Host[]) => placeVolume(aVolume(), hosts, stateStore);
  const unable = { ...host('c', 99), sandboxLacks: { writableLayer: 'no overlay' } };
  assert.deepEqual(place(host('a', 15), host('b', 16), unable), succeed(host('b', 16)));
  assert.match(problemOf(place(host('a', 15))), /15 MiB/);
  assert.match(problemOf(place(unable)), /no overlay/);
  assert.match(problemOf(place()), /drained/);
});

test('among several tenants, each leaves as much of a disk free as it has', () => {
  const { stateStore, apply } = volumeCluster();
  apply(putTenant('red'));
  for (const [at, changes] of (
    [{}, { tenant: 'red' }, { node: NODE_B }, { state: 'deleted' }] as const
  ).entries())
    apply(putVolume({ id: `v${at}`, name: `v${at}`, ...changes }));
  assert.deepEqual(
    [47, 48].map((mib) => placeVolume(aVolume(), [host('a', mib)], stateStore).ok),
    [false, true],
  );
});

test('a quota counts sub-tenants and unfinished volumes, but not the one that is replaced', () => {
  const { stateStore, apply, hosts } = volumeCluster();
  apply({
    type: 'tenant-put',
    tenant: { name: 'red', weight: 1, createdAtMs: 1, limits: { ...NO_LIMITS, storedBytes: 64 * MIB } },
  });
  apply(putTenant('red.a'));
  apply(putVolume({ tenant: 'red' }));
  apply(putVolume({ id: 'v2', tenant: 'red.a' }));
  apply(putVolume({ id: 'v3', tenant: 'red.a', state: 'creating' }));
  assert.deepEqual(
    [32, 33].map((mib) =>
      codeOf(placeVolume(aVolume({ tenant: 'red', sizeBytes: mib * MIB }), hosts, stateStore)),
    ),
    ['OK', 'TOO_LARGE'],
  );
});

test('a tenant at its limit of volumes can still replace one', () => {
  const { stateStore, apply, hosts } = volumeCluster();
  for (let at = 0; at < MAX_VOLUMES_PER_TENANT; at++) apply(putVolume({ id: `v${at}`, name: `v${at}` }));
  assert.deepEqual(
    ['new', 'v0'].map((name) => placeVolume(aVolume({ name }), hosts, stateStore).ok),
    [false, true],
  );
});
