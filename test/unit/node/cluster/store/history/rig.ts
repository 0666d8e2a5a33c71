/** A state store at feature level 2, with an archiver that tests drive by hand. */
import assert from 'node:assert/strict';
import type { StateStore } from '../../../../../../node/cluster/state/state-store.ts';
import { Archiver, type ArchiverOptions } from '../../../../../../node/master/archive/archiver.ts';
import type { RunResult, RunSpec } from '../../../../../../protocols/schema/run.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';
import { memoryArchive } from '../../../../../support/memory-archive.ts';
import { silentLogger } from '../../../../../support/silent-logger.ts';
import { assignment, earliestState, finish, restoredFrom, spec } from '../../state/fixtures.ts';

export function setUp(changes: Partial<ArchiverOptions> = {}) {
  const { stateStore, apply } = earliestState({ keptFinishedRuns: 2 });
  apply({ type: 'feature-level', level: 2, members: [] });
  const clock = new FakeClock();
  const archive = memoryArchive(stateStore);
  const options = { keepRuns: null, keepRunsFor: null, keepRunsBytes: null, runsInMemory: 0, ...changes };
  const archiver = new Archiver(options, { ...archive, stateStore, clock, logger: silentLogger });
  const start = (id: string, own: Partial<RunSpec> = {}) =>
    apply({ type: 'run-create', spec: spec(id, own), assignment: assignment() });
  const end = (id: string, own: Partial<RunSpec> = {}, result: Partial<RunResult> = {}): void => {
    start(id, own);
    const state = result.exitStatus ? 'failed' : 'succeeded';
    assert.ok(apply({ ...finish(id, 1, 1, result), state, atMs: clock.nowMs() }).ok);
  };
  const tick = async (ms = 10_000): Promise<void> => {
    clock.advance(ms);
    await archiver.work();
  };
  /** Takes one-letter run ids and returns those that can be read. The others must be reported as expired. */
  const kept = async (ids: string): Promise<string> => {
    const results = await archive.history.findMany([...ids]);
    assert.ok(results.every(({ status }) => status !== 'unknown'));
    return results.map((each) => (each.status === 'found' ? each.run.spec.id : '')).join('');
  };
  return { ...archive, stateStore, apply, clock, options, archiver, start, end, tick, kept };
}

export function throughSnapshot(stateStore: StateStore): StateStore {
  const copy = restoredFrom(stateStore.snapshot());
  assert.equal(copy.fingerprint(), stateStore.fingerprint());
  return copy;
}

export const blobOutput = (digit: string, size: number) =>
  ({ kind: 'blob', sha256: digit.repeat(64), size, truncated: false }) as const;
