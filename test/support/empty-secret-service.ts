/** A secret service for tests that use no secrets. It neither holds nor accepts any. */
import assert from 'node:assert/strict';
import type { SecretService } from '../../node/master/access/secret-service.ts';
import { succeed } from '../../protocols/schema/outcome.ts';

export const emptySecretService: Pick<SecretService, 'seal' | 'open'> = {
  seal: async (_owner, secrets) => {
    assert.deepEqual(secrets, []);
    return succeed([]);
  },
  open: (_owner, sealed) => {
    assert.deepEqual(sealed, []);
    return succeed([]);
  },
};
