import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { CONFIRM_MS } from '../../../../node/base/lib/guarded-clock.ts';
import { ClockKeeper, readAnchor, stepWarning } from '../../../../node/daemon/clock.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { SteppedMachine } from '../../../support/stepped-machine.ts';

test('a step is reported while it is ignored, and saved only once it is accepted', async () => {
  using directory = scratch();
  const machine = new SteppedMachine();
  const clock = machine.guard();
  const savedErrorAfter = async (ms: number): Promise<number> => {
    const keeper = new ClockKeeper(directory.path, { clock, logger: silentLogger });
    await keeper.start();
    machine.advance(ms);
    await keeper[Symbol.asyncDispose]();
    return machine.guard(readAnchor(directory.path)).nowMs() - machine.trueMs();
  };
  machine.aheadMs = -7_200_000;
  assert.equal(await savedErrorAfter(10_000), 0);
  assert.match(stepWarning(clock) ?? '', /2 h backwards.* 5 min/);
  assert.equal(await savedErrorAfter(CONFIRM_MS), -7_200_000);
  assert.equal(stepWarning(clock), null);
});

test('a missing or damaged anchor is no anchor', async () => {
  using directory = scratch();
  assert.equal(readAnchor(directory.path), null);
  for (const text of ['', 'null', '{"bootId":"b","uptimeMs":1,"atMs":"2"}']) {
    await writeFile(directory.at('clock'), text);
    assert.equal(readAnchor(directory.path), null);
  }
});
