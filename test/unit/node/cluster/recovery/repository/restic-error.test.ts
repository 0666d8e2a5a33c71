/** The complaints are those of restic 0.14.0 and 0.18.1 about one flipped bit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failureOf, withRemedy } from '../../../../../../node/cluster/recovery/repository/restic-error.ts';

const shown = (complaint: string) => withRemedy(failureOf(complaint, '/my backups'), 'REMEDY');

test('a damaged index or lock has its repair, and no other remedy', () => {
  for (const [complaint, words] of [
    ['Fatal: load <index/19a4497015>: invalid data returned', 'rebuild-index'],
    ['LoadRaw(<index/0c81575eaa>): invalid data returned', 'rebuild-index'],
    ['error: error loading index 19a4: x\nFatal: LoadIndex returned errors', 'rebuild-index'],
    ['Fatal: invalid lock file: LoadRaw(<lock/aaaaaaaaaa>): invalid data returned', 'unlock --remove-all'],
  ] as const)
    assert.ok(shown(complaint).endsWith(`: repair it with "restic -r '/my backups' ${words}"`), complaint);
});

test("other damage gets the caller's remedy", () => {
  for (const complaint of [
    'Fatal: config or key 58be is damaged: ciphertext verification failed',
    "Fatal: Unmarshal: invalid character ';' after object key",
    'Fatal: LoadRaw(<key/511169e96b>): invalid data returned',
    'cannot dump file: decrypting blob 10a8 failed: ciphertext verification failed',
  ])
    assert.match(shown(complaint), /^the repository is damaged \(restic: .*\): REMEDY$/);
});

test('a summary comes with its first detail', () => {
  assert.equal(
    failureOf('pack 1a is missing\nmore\nFatal: repository contains errors\n', '/b').message,
    'restic: repository contains errors: pack 1a is missing',
  );
});

test('an outage is no damage', () => {
  assert.equal(
    shown('Load(<index/19a4>, 0, 0) returned error, retrying\nFatal: connection refused'),
    'restic: connection refused',
  );
  assert.equal(withRemedy(new Error('invalid data returned'), 'REMEDY'), 'invalid data returned');
});
