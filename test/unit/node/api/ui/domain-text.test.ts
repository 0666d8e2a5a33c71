import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Certificate } from '../../../../../client/index.ts';
import { certificateFailure, certificateState } from '../../../../../node/api/ui/shared/domain-text.ts';

test('a valid certificate whose renewal fails says so, with the reason and the next attempt', () => {
  const valid: Certificate = {
    name: 'a.test',
    kind: 'domain',
    tenant: 'default',
    state: 'valid',
    expires_at: '2025-03-01T12:00:00.000Z',
    error: null,
    retry_at: null,
  };
  assert.equal(certificateState(valid), 'valid until 2025-03-01');
  assert.equal(certificateFailure(valid), null);
  const failing = { ...valid, error: 'no', retry_at: '2025-02-01T06:30:00.000Z' };
  assert.match(certificateState(failing), /not renewed/);
  assert.match(certificateFailure(failing) ?? '', /^a\.test: no .*2025-02-01 06:30 UTC/);
});
