/** Tests uid allocation with sweeps that finish in any order. Nothing here runs as another user. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { PerRunUsers } from '../../../../../node/worker/isolation/run-users.ts';
import type { UserSweep } from '../../../../../node/worker/isolation/user-sweep.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { eventually } from '../../../../support/eventually.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** Fake sweeps. The test decides when each one finishes and whether it succeeds. */
class Sweeps {
  readonly seen: { readonly uid: number; readonly end: (clean: boolean) => void }[] = [];
  readonly sweep: UserSweep = async (orphans, _shared, onScan) => {
    const { promise, resolve: end } = Promise.withResolvers<boolean>();
    for (const { uid } of orphans) this.seen.push({ uid, end });
    onScan?.();
    return (await promise) ? orphans : [];
  };
}

async function withUsers(
  count: number,
  task: (own: {
    readonly users: PerRunUsers;
    readonly sweeps: Sweeps;
    readonly claims: () => Promise<string[]>;
    /** Adds the claim of a crashed daemon. */
    readonly addOrphan: (uid: number) => Promise<void>;
    /** Fires the pending timers. */
    readonly fireTimers: () => void;
  }) => Promise<void>,
  searchPath = process.env.PATH ?? '',
): Promise<void> {
  const claimsDirectory = await mkdtemp(join(tmpdir(), 'fsched-users-'));
  const timers = new Set<() => void>();
  const after = (_: number, tick: () => void) => {
    timers.add(tick);
    return () => timers.delete(tick);
  };
  const fireTimers = () => {
    const due = [...timers];
    timers.clear();
    for (const tick of due) tick();
  };
  const sweeps = new Sweeps();
  const users = new PerRunUsers(
    {
      range: { first: 1, last: count },
      claimsDirectory,
      searchPath,
      reachesShared: true,
    },
    { clock: { ...systemClock, after }, logger: silentLogger, sweep: sweeps.sweep },
  );
  try {
    const claims = async () => (await readdir(claimsDirectory)).filter((name) => /^\d/.test(name));
    const addOrphan = (uid: number) =>
      symlink('1:1:another-boot:/work/lost-1', join(claimsDirectory, String(uid)));
    await task({ users, sweeps, claims, addOrphan, fireTimers });
  } finally {
    users.stop();
    await rm(claimsDirectory, { recursive: true });
  }
}

describe('per-run user allocation', () => {
  test("during the cleanup after a crash, a run gets a clean uid at once, and a crashed run's uid only after it", () =>
    withUsers(2, async ({ users, sweeps, addOrphan }) => {
      await addOrphan(1);
      void users.recover();
      await eventually('the sweep', () => sweeps.seen.length === 1);
      assert.equal((await users.allocate('/work/a-1'))?.user.uid, 2);
      const wanted = users.allocate('/work/b-1');
      sweeps.seen[0]?.end(true);
      assert.equal((await wanted)?.user.uid, 1);
    }));

  test('an allocation gives up if the only uid takes long to clean', () =>
    withUsers(1, async ({ users, sweeps, addOrphan, fireTimers }) => {
      await addOrphan(1);
      const wanted = users.allocate('/work/a-1');
      await eventually('the sweep', () => sweeps.seen.length === 1);
      fireTimers();
      assert.equal(await wanted, null);
      sweeps.seen[0]?.end(true);
      await users.recover();
    }));

  test('a release does not wait for a long scan, and the uid stays claimed until that ends', () =>
    withUsers(1, async ({ users, sweeps, claims, fireTimers }) => {
      const release = (await users.allocate('/work/a-1'))?.release();
      await settled();
      fireTimers();
      await release;
      assert.deepEqual(await claims(), ['1']);
      sweeps.seen[0]?.end(true);
      await eventually('the end of the claim', async () => (await claims()).length === 0);
    }));

  test('a cleanup after a crash that could not take the lock is repeated', async () => {
    using tools = scratch({});
    await withUsers(
      1,
      async ({ users, sweeps, addOrphan, fireTimers }) => {
        await addOrphan(1);
        await users.recover();
        assert.equal(sweeps.seen.length, 0);
        for (const name of ['sh', 'flock']) await symlink(`/bin/${name}`, tools.at(name));
        fireTimers();
        await eventually('the sweep', () => sweeps.seen.length === 1);
        sweeps.seen[0]?.end(true);
        await users.recover();
      },
      tools.at('.'),
    );
  });

  test('a uid that is released twice while several runs wait for it is cleaned up only once', () =>
    withUsers(1, async ({ users, sweeps, claims }) => {
      const first = await users.allocate('/work/a-1');
      assert.ok(first !== null);
      const releases = [first.release(), first.release()];
      // All uids are in use, so these allocations wait for the release in progress and do not start another.
      const wanted = [users.allocate('/work/b-1'), users.allocate('/work/c-1')];
      for (let turn = 0; turn < 20; turn += 1) await settled();
      assert.deepEqual(
        sweeps.seen.map(({ uid }) => uid),
        [1],
      );
      sweeps.seen[0]?.end(true);
      await Promise.all([...releases, first.release()]);
      const [second, third] = await Promise.all(wanted);
      assert.equal([second, third].filter((lease) => lease !== null).length, 1);
      assert.deepEqual(await claims(), ['1'], 'the next run keeps its claim');
      await first.release();
      assert.equal(sweeps.seen.length, 1, 'a repeated release does not sweep the next run');
      const end = (second ?? third)?.release();
      sweeps.seen[1]?.end(true);
      await end;
      assert.deepEqual(await claims(), []);
    }));

  test('the user allocator reports a failed cleanup as a health warning and retries until the cleanup succeeds', () =>
    withUsers(2, async ({ users, sweeps, claims, fireTimers }) => {
      const lease = await users.allocate('/work/a-1');
      const release = lease?.release();
      sweeps.seen[0]?.end(false);
      await release;
      assert.match(users.healthWarning ?? '', /\b1\b/);
      assert.deepEqual(await claims(), ['1']);
      fireTimers();
      await eventually('a second try', () => sweeps.seen.length === 2);
      sweeps.seen[1]?.end(false);
      await eventually('a third', () => {
        fireTimers();
        return sweeps.seen.length === 3;
      });
      sweeps.seen[2]?.end(true);
      await eventually('the user is released', () => users.healthWarning === null);
      assert.deepEqual(await claims(), []);
    }));

  test('the user allocator retries failed cleanups a few at a time when no user is free', () =>
    withUsers(9, async ({ users, sweeps }) => {
      const lease = await Promise.all(Array.from({ length: 9 }, (_, i) => users.allocate(`/work/r${i}-1`)));
      const releases = lease.map((each) => each?.release());
      for (const { end } of sweeps.seen) end(false);
      await Promise.all(releases);
      const wanted = users.allocate('/work/next-1');
      await eventually('tries', () => sweeps.seen.length > 9);
      for (let turn = 0; turn < 20; turn += 1) await settled();
      assert.equal(sweeps.seen.length, 9 + 4);
      sweeps.seen[10]?.end(true);
      const next = await wanted;
      assert.equal(next?.user.uid, sweeps.seen[10]?.uid, 'the others are not waited for');
      await eventually('all others', () => {
        for (const { end } of sweeps.seen) end(true);
        return users.healthWarning === null;
      });
    }));
});
