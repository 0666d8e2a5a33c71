import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refuseUntrusted } from '../../../../node/worker/process/trusted-code.ts';
import { anInstance } from '../../../support/builders/workloads.ts';

const of = (name: string) => anInstance({ tenant: { name, weights: [1] } });

test('a node without a sandbox refuses whatever the dispatch or its own record shows to be untrusted', () => {
  assert.equal(refuseUntrusted(of('default')), null);
  for (const [what, refusal] of Object.entries({
    'another tenant': refuseUntrusted(of('acme')),
    'a sub-tenant': refuseUntrusted(of('default/team')),
    'a marked dispatch': refuseUntrusted(anInstance({ untrusted: true })),
    'a marked version': refuseUntrusted(anInstance({}), { untrusted: true }),
    'a dispatch that does not name its tenant': refuseUntrusted(anInstance({}), { tenant: 'acme' }),
  }))
    assert.partialDeepStrictEqual(refusal, { error: { code: 'NOT_STARTED' } }, what);
});
