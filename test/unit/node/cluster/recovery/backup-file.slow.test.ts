import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, test } from 'node:test';
import {
  BackupError,
  type BackupFile,
  readBackup,
  summaryOf,
} from '../../../../../node/cluster/recovery/backup-file.ts';
import { webhookOf } from '../../../../support/builders/entities.ts';
import { finish, TASK } from '../state/fixtures.ts';
import { backupOf, bytesOf, stateWithFile } from './fixtures.ts';

/** Yields the bytes in chunks of `size`, as a disk or network might. */
async function* inPieces(bytes: Uint8Array, size = 7): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}
const refuses = (bytes: Uint8Array, message: RegExp | undefined, what?: string) =>
  assert.rejects(
    readBackup(inPieces(bytes, 64)),
    (error) => error instanceof BackupError && (message === undefined || message.test(error.message)),
    what,
  );

test('a backup is read back unchanged, whatever the size of the chunks in which it arrives', async () => {
  const { stateStore, files } = stateWithFile();
  const bytes = await bytesOf(backupOf(stateStore, files));
  for (const size of [1, 7, bytes.length]) {
    const taken = new Map<string, string>();
    const backup = await readBackup(inPieces(bytes, size), async (sha256, content) => {
      taken.set(sha256, (await bytesOf(content)).toString());
    });
    assert.equal(backup.stateStore.fingerprint(), stateStore.fingerprint());
    assert.deepEqual([...taken], files);
    const { clusterId, index, tasks, runs, withoutFile } = summaryOf(backup);
    assert.deepEqual([clusterId, index, tasks, runs, withoutFile], ['c0ffee', 42, 1, 1, []]);
  }
});

test('a backup contains the state from the moment it began', async () => {
  const { stateStore, apply, files } = stateWithFile();
  const before = stateStore.fingerprint();
  const content = backupOf(stateStore, files);
  apply(finish('r'));
  assert.notEqual(stateStore.fingerprint(), before);
  assert.equal((await readBackup(content)).stateStore.fingerprint(), before);
});

test('the backup summary names tasks whose file is missing, and objects with secrets', async () => {
  const { stateStore, apply } = stateWithFile();
  const keyId = 'a'.repeat(32);
  const secrets = [{ name: 'KEY', size: 1, sealed: { keyId, box: '' } }];
  apply({ type: 'cluster-key-put', id: keyId, removals: 0 });
  apply({ type: 'task-secrets', taskId: TASK.id, secrets });
  apply({ type: 'webhook-put', webhook: webhookOf('ci', { secrets }) });
  const backup = await readBackup(backupOf(stateStore, []));
  assert.deepEqual(summaryOf(backup).withoutFile, ['sort']);
  assert.deepEqual(summaryOf(backup).withSecrets, ['sort', 'webhook ci']);
});

describe('invalid backups', () => {
  const whole = async () => {
    const { stateStore, files } = stateWithFile();
    return bytesOf(backupOf(stateStore, files));
  };

  test('readBackup rejects a backup truncated at any position', async () => {
    const bytes = await whole();
    for (let length = 0; length < bytes.length; length += 1)
      await refuses(bytes.subarray(0, length), undefined, `after ${length} bytes`);
    await refuses(bytes.subarray(0, -1), /truncated \(unexpected end of file\)/);
  });

  test('readBackup rejects a backup with any one byte changed', async () => {
    const bytes = await whole();
    for (let at = 0; at < bytes.length; at += 1) {
      const changed = Buffer.from(bytes);
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      await refuses(changed, undefined, `byte ${at}`);
    }
  });

  test('readBackup rejects a blob with the wrong hash, trailing data, and a file that is not a backup', async () => {
    const { stateStore, files } = stateWithFile();
    const other: BackupFile = {
      sha256: createHash('sha256').digest('hex'),
      size: 1,
      content: inPieces(Buffer.from('x')),
    };
    await refuses(await bytesOf(backupOf(stateStore, files, [other])), /checksum mismatch.* e3b0c442/);
    await refuses(Buffer.concat([await whole(), Buffer.from('x')]), /trailing data/);
    await refuses(Buffer.from('SQLite format 3\0 and so on'), /not a backup/);
    await refuses(Buffer.from('fsched'), /not a backup/);
  });

  test('readBackup rejects a backup with a later format, snapshot version or feature level', async () => {
    const bytes = Buffer.from(await whole());
    bytes[14] = '2'.charCodeAt(0);
    await refuses(bytes, /made by a later fsched/);
    const rows = await bytesOf(backupOf({ snapshot: () => [Uint8Array.of(9)] }, []));
    await refuses(rows, /made by fsched 0\.1\.0, .* later version of fsched.*restore it with/);
    await refuses(await bytesOf(backupOf(stateWithFile().stateStore, [], [], 99)), /feature level 99/);
  });
});
