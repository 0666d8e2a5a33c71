import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { USUAL_PATH } from '../../../../../node/base/os/search-path.ts';
import { CgroupMemory } from '../../../../../node/worker/isolation/cgroup-memory.ts';
import { CgroupTree } from '../../../../../node/worker/isolation/cgroup-tree.ts';
import { Isolator } from '../../../../../node/worker/isolation/isolator.ts';
import { MemoryWatch } from '../../../../../node/worker/isolation/memory-watch.ts';
import { openIsolation } from '../../../../../node/worker/isolation/open-isolation.ts';
import { resolveIdentity } from '../../../../../node/worker/isolation/run-user.ts';
import { oneUser } from '../../../../../node/worker/isolation/run-users.ts';
import { PLAIN, UNLIMITED } from '../../../../../node/worker/isolation/types.ts';
import { LauncherClient } from '../../../../../node/worker/launcher/launcher-client.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { NO_SANDBOX } from './machine.ts';

test('a node whose programs cannot join a cgroup keeps its sandbox and reports which limits it enforces', async (t) => {
  const own = directoryWith(t);
  const tag = 'unjoinable';
  // Subdirectories of a plain directory can pose as cgroups, but no process can join them, because they have no
  // cgroup.procs.
  writeFileSync(join(own, 'cgroup.controllers'), 'cpu memory pids\n');
  const { open } = CgroupTree;
  const redirect: typeof open = (options, clock) => open(options.tag === tag ? { tag, own } : options, clock);
  t.mock.method(CgroupTree, 'open', redirect);
  await using native = new LauncherClient(LAUNCHER_PATH, silentLogger);
  const directory = join(own, 'work');
  await using isolator = await openIsolation(
    { ...PLAIN, sandbox: 'auto', limits: { ...UNLIMITED, cpus: 1 } },
    {
      searchPath: USUAL_PATH,
      directory,
      openDirectory: directory,
      hidden: [],
      tag,
      claimsDirectory: join(own, 'uids'),
    },
    { clock: systemClock, logger: silentLogger, launcher: native },
  );
  const { memory, cpus, warning = '' } = isolator.limitStatus;
  assert.deepEqual([memory, cpus, isolator.sandboxed], ['sampled', 'none', !NO_SANDBOX]);
  assert.match(warning, /could not be put into its cgroup/);
  assert.match(isolator.limitWarning ?? '', /--cpu-limit is not enforced/);
});

test('the cgroup of a process with secrets may not swap, even without a memory limit', async (t) => {
  const own = directoryWith(t, { 'cgroup.controllers': 'memory pids' });
  const tree = await CgroupTree.open({ tag: 'x', own }, systemClock);
  assert.ok(tree.ok);
  const forbidden = t.mock.method(CgroupMemory.prototype, 'forbidSwap');
  const identity = await resolveIdentity(null);
  const parts = {
    launcher: new LauncherClient(LAUNCHER_PATH, silentLogger),
    identity,
    users: oneUser({ name: 'a', uid: 1, gid: 1 }),
    sandbox: null,
    cgroups: tree.value,
    cgroupFailure: null,
    memoryWatch: new MemoryWatch(systemClock),
    clock: systemClock,
  };
  await using isolator = new Isolator(PLAIN, parts, { root: own, notes: [] });
  isolator.createGroup('plain', { secrets: [] });
  assert.equal(forbidden.mock.callCount(), 0);
  isolator.createGroup('keyed', { secrets: [{ name: 'KEY' }] });
  assert.equal(forbidden.mock.callCount(), 1);
});
