import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { codeOf, earliestState } from './fixtures.ts';

const KEY = { tenant: 'acme', registry: 'registry.example.org' };
const sealedUnder = (digit: string) => [
  { name: 'password', size: 1, sealed: { keyId: digit.repeat(32), box: '' } },
];

test('a registry login is validated when it is stored or re-encrypted, and is deleted with its tenant', () => {
  const { stateStore, apply } = earliestState();
  const code = (command: Command) => codeOf(apply(command));
  const put = (digit: string) =>
    code({
      type: 'registry-login-put',
      login: { ...KEY, username: 'me', secrets: sealedUnder(digit), revision: 'new', updatedAtMs: 0 },
    });
  apply({ type: 'cluster-key-put', id: 'a'.repeat(32), removals: 0 });
  assert.equal(put('a'), 'STALE');
  apply({ type: 'feature-level', level: 4, members: [] });
  assert.equal(put('a'), 'NOT_FOUND');
  apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
  assert.deepEqual([put('b'), put('a')], ['STALE', 'OK']);

  apply({ type: 'cluster-key-put', id: 'b'.repeat(32), removals: 0 });
  const seal = (revision: string) =>
    code({ type: 'registry-login-secrets', ...KEY, secrets: sealedUnder('b'), revision });
  assert.deepEqual([seal('old'), seal('new')], ['STALE', 'OK']);
  assert.deepEqual(stateStore.registryLogins.get(KEY)?.secrets, sealedUnder('b'));
  apply({ type: 'tenant-delete', name: 'acme' });
  assert.deepEqual(stateStore.registryLogins.all(), []);
});
