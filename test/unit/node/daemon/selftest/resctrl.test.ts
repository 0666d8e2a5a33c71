import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { detectFreeResctrl, NODE_ID, timeMaskWrites } from '../../../../../node/daemon/selftest/resctrl.ts';
import { SelftestError } from '../../../../../node/daemon/selftest/types.ts';
import { EmulatedResctrl } from '../../../../../node/llc/emulator/emulator.ts';
import { machineLike } from '../../../../../node/llc/emulator/machine.ts';
import { ProcProcesses } from '../../../../../node/llc/emulator/processes.ts';
import { GroupNames } from '../../../../../node/llc/groups/group-names.ts';
import { listGroups } from '../../../../../node/llc/groups/survey.ts';
import type { Topology } from '../../../../../node/llc/types.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { withOtherResources } from '../../../../support/resctrl/other-resources.ts';

const TOPOLOGY: Topology = {
  source: 'sysfs',
  cpuModel: 'test',
  domains: [0, 1].map((id) => ({ id, cpus: [id], ways: 8, wayBytes: 1024 ** 2 })),
};
const emulated = () =>
  new EmulatedResctrl(
    { machine: machineLike(TOPOLOGY) },
    { processes: new ProcProcesses(), clock: systemClock },
  );

test("a self-test refuses to run beside a node's groups, but not beside its own leftovers", async (t) => {
  const beside = (nodeId: string) => {
    const root = directoryWith(t, { [new GroupNames(nodeId).pool]: '' });
    return detectFreeResctrl(async () => ({ kind: 'usable', root, cdp: false, message: '' }));
  };
  await assert.rejects(beside('a node'), SelftestError);
  assert.equal((await beside(NODE_ID)).kind, 'usable');
});

test('each timed write changes the mask of one domain', async (t) => {
  await using fs = emulated();
  const { mock } = t.mock.method(fs, 'write');
  const timeMs = await timeMaskWrites(fs, 1, { monotonicMs: () => 2 * mock.callCount() });
  assert.equal(timeMs.median, 2);
  assert.deepEqual(
    mock.calls.slice(0, 3).map((call) => call.arguments[1]),
    ['L3:1=7f\n', 'L3:1=ff\n', 'L3:1=7f\n'],
  );
});

test('the timed writes leave other resources alone', async () => {
  await using fs = emulated();
  await assert.doesNotReject(timeMaskWrites(withOtherResources(fs), 0, systemClock));
});

test('a refused mask write leaves no group', async () => {
  await using fs = emulated();
  await assert.rejects(timeMaskWrites(fs, 7, systemClock), { code: 'EINVAL' });
  assert.deepEqual(await listGroups(fs), []);
});

test('the timed group of a killed self-test is replaced', async () => {
  await using fs = emulated();
  await fs.mkdir(new GroupNames(NODE_ID).of('mask-writes', 1));
  await timeMaskWrites(fs, 0, systemClock);
  assert.deepEqual(await listGroups(fs), []);
});
