/** Tests the removal of files that runs leave in world-writable directories, mixed with the files of other users. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmod, readdir } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { SharedDirectories } from '../../../../../node/worker/quota/shared-directories.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { NEEDS_ROOT, rangeOf } from './machine.ts';

const as = (uid: number, script: string, cwd: string) =>
  execFileSync(
    'setpriv',
    ['--reuid', String(uid), '--regid', String(uid), '--clear-groups', '--', 'sh', '-c', script],
    { cwd },
  );

const idsOf = (uid: number) => ({ uid, gid: uid });

async function withPlace(
  task: (own: {
    readonly place: string;
    readonly shared: SharedDirectories;
    readonly x: number;
    readonly y: number;
  }) => Promise<void>,
): Promise<void> {
  using directory = scratch();
  const place = directory.path;
  const { first: x, last: y } = rangeOf(2);
  await chmod(place, 0o1777);
  await task({ place, shared: new SharedDirectories({ places: [place] }), x, y });
}

describe('the cleanup of world-writable directories', () => {
  test('the shared directory cleanup scans once for all waiting users, and skips users without files', async () => {
    const scans: (readonly number[])[] = [];
    const began = Promise.withResolvers<void>();
    const free = Promise.withResolvers<void>();
    const shared = new SharedDirectories({
      places: ['/'],
      findOwners: async (_, uids) => {
        scans.push(uids);
        began.resolve();
        await free.promise;
        return new Set();
      },
    });
    const uids = Array.from({ length: 50 }, (_, index) => 1_900_000_000 + index);
    const first = shared.remove([idsOf(1)]);
    await began.promise;
    // The scan in progress may have missed the files of these users.
    const others = uids.map((uid) => shared.remove([idsOf(uid)]));
    free.resolve();
    for (const left of await Promise.all([first, ...others])) assert.equal(left.size, 0);
    assert.deepEqual(scans, [[1], uids]);
  });

  test('the shared directory cleanup fails if the directories cannot be scanned', async () => {
    const shared = new SharedDirectories({ places: ['/'], findOwners: async () => null });
    await assert.rejects(shared.remove([idsOf(1_900_000_000)]), /can't be listed/);
  });

  describe('removes only the files of the given user', { skip: NEEDS_ROOT }, () => {
    test("the cleanup removes a user's unreadable directories, nested directories and files with unusual names", () =>
      withPlace(async ({ place, shared, x, y }) => {
        as(
          x,
          `mkdir -p d/e/f && echo > d/e/f/g && chmod 0 d/e/f d/e d && echo > "$(printf -- '-rf\\n*')"`,
          place,
        );
        as(y, 'mkdir mine && echo > mine/file && ln -s nowhere link && echo > file', place);
        assert.deepEqual([...(await shared.remove([idsOf(x)]))], []);
        assert.deepEqual((await readdir(place, { recursive: true })).sort(), [
          'file',
          'link',
          'mine',
          'mine/file',
        ]);
      }));

    test("the cleanup removes files that another user put into this user's directory and can no longer remove", () =>
      withPlace(async ({ place, shared, x, y }) => {
        as(x, 'mkdir d && chmod 777 d', place);
        as(y, 'echo > d/file', place);
        as(x, 'chmod 755 d', place);
        assert.deepEqual(
          [...(await shared.remove([idsOf(y)]))],
          [y],
          'it has no permission to remove its file',
        );
        assert.deepEqual([...(await shared.remove([idsOf(x)]))], []);
        assert.deepEqual([...(await shared.remove([idsOf(y)]))], []);
        assert.deepEqual(await readdir(place), []);
      }));

    test('the cleanup takes several rounds if two users locked each other out of nested directories', () =>
      withPlace(async ({ place, shared, x, y }) => {
        as(x, 'mkdir d && chmod 777 d', place);
        as(y, 'mkdir d/e && chmod 777 d/e && echo > d/e/mine', place);
        as(x, 'echo > d/e/theirs && mkdir d/e/f', place);
        as(y, 'chmod 700 d/e', place);
        as(x, 'chmod 700 d', place);
        let left = new Set([x, y]);
        for (let tries = 0; left.size > 0 && tries < 5; tries += 1) {
          left = new Set(await shared.remove([...left].map(idsOf)));
        }
        assert.deepEqual([...left], []);
        assert.deepEqual(await readdir(place), []);
      }));

    test("the cleanup reports a user as not clean if one of its files is in another user's private directory", () =>
      withPlace(async ({ place, shared, x, y }) => {
        as(y, 'mkdir d && chmod 777 d', place);
        as(x, 'echo > d/file', place);
        as(y, 'chmod 700 d', place);
        assert.deepEqual(
          [...(await shared.remove([idsOf(x)]))],
          [x],
          'the next run with this uid would own the file',
        );
        await shared.remove([idsOf(y)]);
        assert.deepEqual([...(await shared.remove([idsOf(x)]))], []);
      }));
  });
});
