import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { USUAL_PATH } from '../../../../../node/base/os/search-path.ts';
import { CgroupTree } from '../../../../../node/worker/isolation/cgroup-tree.ts';
import { openIsolation } from '../../../../../node/worker/isolation/open-isolation.ts';
import { PLAIN, UNLIMITED } from '../../../../../node/worker/isolation/types.ts';
import { LauncherClient } from '../../../../../node/worker/launcher/launcher-client.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { LAUNCHER_PATH } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { NO_SANDBOX } from './machine.ts';

const skip = LAUNCHER_PATH === null && 'needs the native launcher';

test('a node whose programs cannot join a cgroup keeps its sandbox and reports which limits it enforces', {
  skip,
}, async (t) => {
  const own = directoryWith(t);
  const tag = 'unjoinable';
  // Subdirectories of a plain directory can pose as cgroups, but no process can join them, because they have no
  // cgroup.procs.
  writeFileSync(join(own, 'cgroup.controllers'), 'cpu memory pids\n');
  const { open } = CgroupTree;
  const redirect: typeof open = (options, clock) => open(options.tag === tag ? { tag, own } : options, clock);
  t.mock.method(CgroupTree, 'open', redirect);
  await using native = new LauncherClient(LAUNCHER_PATH ?? '', silentLogger);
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
    { clock: systemClock, logger: silentLogger, native },
  );
  const { memory, cpus, warning = '' } = isolator.limitStatus;
  assert.deepEqual([memory, cpus, isolator.sandboxed], ['sampled', 'none', !NO_SANDBOX]);
  assert.match(warning, /could not be put into its cgroup/);
  assert.match(isolator.healthWarning ?? '', /--cpu-limit is not enforced/);
});
