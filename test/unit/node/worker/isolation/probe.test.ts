import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { describe, type TestContext, test } from 'node:test';
import { NARROW_RUN_UIDS } from '../../../../../node/base/os/uid-range.ts';
import type { Isolator } from '../../../../../node/worker/isolation/isolator.ts';
import {
  mayProbeAs,
  type ProbeContext,
  probeIsolation,
  probeLacks,
} from '../../../../../node/worker/isolation/probe.ts';
import type { RunAccess, UidLease } from '../../../../../node/worker/isolation/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const WORKS = succeed(undefined);
const KILLED = fail({ step: 'killed', errno: 0 });
const OWNER =
  process.getuid?.() === 0 ? { uid: 4009, gid: 4009 } : { uid: process.getuid?.(), gid: process.getgid?.() };
const systemError = (code: string) => Object.assign(new Error(code), { code });

/** An isolator whose launcher records each test program, and answers or throws the next of `answers`. */
function machine(t: TestContext, answers: unknown[], changes = {}, { parts = {}, searchPath = '/bin' } = {}) {
  const { path, at, remove } = scratch({ '.probe/stale': '' });
  t.after(remove);
  const started: object[] = [];
  const error = t.mock.fn();
  const isolator = {
    root: path,
    sandboxed: true,
    ownerOf: () => OWNER,
    launcherSpec: (
      { user, own }: UidLease,
      _cpus: number[],
      directory: string,
      program: string[],
      access?: RunAccess,
    ) => ({
      user,
      own,
      directory,
      access,
      script: program.slice(2).join(' '),
      owner: statSync(directory).uid,
      files: readdirSync(directory, { recursive: true }).sort().join(' '),
    }),
    launcher: {
      async probe(spec: object, _environment: object, groupFile: string | null) {
        started.push({ ...spec, groupFile });
        const answer = answers.shift();
        return answer instanceof Error ? Promise.reject(answer) : answer;
      },
    },
    ...changes,
  } as unknown as Isolator;
  const context = {
    place: { searchPath },
    parts: {
      identity: { kind: 'own', range: { first: 4000, last: 4009 } },
      chain: { setpriv: null },
      ...parts,
    },
    dependencies: { logger: { ...silentLogger, error } },
  } as unknown as ProbeContext;
  return {
    path,
    at,
    started,
    error,
    probe: (groupFile?: string) => probeIsolation(isolator, context, groupFile),
    lacks: () => probeLacks(isolator, context),
  };
}

describe('the isolation probe', () => {
  test('writes a file as the last uid of the range, in a new directory that it then removes', async (t) => {
    const { probe, started, path, at } = machine(t, [WORKS]);
    assert.deepEqual(await probe('cgroup.procs'), WORKS);
    assert.partialDeepStrictEqual(started, [
      {
        user: { uid: 4009 },
        own: true,
        owner: OWNER.uid,
        files: 'room',
        groupFile: 'cgroup.procs',
        script: `: > "$0" ${at('.probe/file')}`,
      },
    ]);
    assert.deepEqual(readdirSync(path), []);
  });

  test("uses the node's one user if there is no range", async (t) => {
    const { probe, started } = machine(
      t,
      [WORKS],
      {},
      { parts: { identity: { kind: 'shared', user: { uid: 7 } } } },
    );
    await probe();
    assert.partialDeepStrictEqual(started, [{ user: { uid: 7 }, own: false }]);
  });

  test('names the cause of a failure if the launcher knows it, and fails without a shell', async (t) => {
    const { probe, path } = machine(t, [KILLED, fail(null)]);
    assert.deepEqual([await probe(), await probe()], [fail('it was killed'), fail(null)]);
    assert.deepEqual(await machine(t, [WORKS], {}, { searchPath: path }).probe(), fail(null));
  });

  test('does not take a full disk for missing isolation, and hides no other error', async (t) => {
    const { probe, started, error, path } = machine(t, [systemError('ENOSPC'), WORKS, systemError('EIO')]);
    assert.deepEqual([await probe(), error.mock.callCount()], [WORKS, 1]);
    assert.partialDeepStrictEqual(started[1], { directory: path, script: ':', access: { cwd: '/' } });
    await assert.rejects(probe(), { code: 'EIO' });
  });
});

describe('the probe for what the sandbox lacks', () => {
  test('tries a private port and a writable layer', async (t) => {
    const { lacks, started } = machine(t, [WORKS, WORKS]);
    assert.deepEqual(await lacks(), {});
    assert.partialDeepStrictEqual(started, [
      { access: { network: true, privatePort: 1 } },
      { files: 'code layers layers/code room' },
    ]);
  });

  test('names each failure apart, with its remedy', async (t) => {
    const { lacks } = machine(t, [KILLED, WORKS, WORKS, fail(null)]);
    assert.match(
      JSON.stringify(await lacks()),
      /^{"privatePort":"a test program failed, because it was killed; the node needs [^"]+"}$/,
    );
    assert.match(
      JSON.stringify(await lacks()),
      /^{"writableLayer":"a test program failed; put --data-dir [^"]+"}$/,
    );
  });

  test('assumes that layers work on a full disk, and hides no other error', async (t) => {
    const { lacks } = machine(t, [WORKS, systemError('ENOSPC'), WORKS, systemError('EIO')]);
    assert.deepEqual(await lacks(), {});
    await assert.rejects(lacks(), { code: 'EIO' });
  });

  test('lists all without a sandbox', async (t) => {
    const lacks = await machine(t, [], { sandboxed: false }).lacks();
    assert.deepEqual(Object.keys(lacks), ['writableLayer', 'privatePort', 'calls', 'opt']);
  });
});

test('test programs may run as the last uid of the range, or of the range that can replace it', () => {
  const range = { first: 1, last: 9 };
  assert.equal(mayProbeAs(9, range), true);
  assert.equal(mayProbeAs(NARROW_RUN_UIDS.last, range), true);
  assert.equal(mayProbeAs(8, range), false);
  assert.equal(mayProbeAs(NARROW_RUN_UIDS.last, 'nobody'), false);
});
