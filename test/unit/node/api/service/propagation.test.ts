/** The master acknowledges a change of access only after every member has applied it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessBackend } from '../../../../../node/api/service/backend/access.ts';
import type { BackendDependencies } from '../../../../../node/api/service/backend/dependencies.ts';
import { MasterAccess } from '../../../../../node/api/service/backend/master-access.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { settled } from '../../../../support/fake-clock.ts';

for (const change of ['createToken', 'confirmToken', 'revokeToken', 'rotateToken', 'deleteTenant'] as const)
  test(`${change} waits for every member`, async () => {
    const confirmations: (() => void)[] = [];
    const commit = async () => succeed(undefined);
    const parts: Partial<Record<keyof BackendDependencies, unknown>> = {
      master: () => ({
        tokens: { create: commit, confirm: commit, revoke: commit, rotate: commit },
        tenants: { delete: commit },
      }),
      consensus: { status: () => ({ commitIndex: 7 }) },
      stateStore: { featureLevel: 5, members: () => [{ id: 'a' }, { id: 'b' }] },
      mesh: { call: () => new Promise<void>((resolve) => confirmations.push(resolve)) },
    };
    const deps = parts as BackendDependencies;
    const backend = accessBackend(deps, new MasterAccess(deps));
    const answer =
      change === 'createToken'
        ? backend.createToken({ kind: 'api', name: 'ci', scope: 'read', ttlMs: null }, 'ann')
        : backend[change]('name', 'ann');
    await settled();
    assert.equal(confirmations.length, 2);
    for (const confirm of confirmations) {
      assert.equal(await Promise.race([answer, settled().then(() => 'waiting')]), 'waiting');
      confirm();
    }
    assert.ok((await answer).ok);
  });
