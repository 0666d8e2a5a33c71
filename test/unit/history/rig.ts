/** Tables at feature level 2, with an archiver that tests drive by hand. */
import assert from 'node:assert/strict';
import { Archiver, type ArchiverOptions } from '../../../node/master/archive/archiver.ts';
import { Tables } from '../../../node/state/tables.ts';
import type { RunResult, RunSpec } from '../../../protocols/schema/run.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { memoryArchive } from '../../support/memory-archive.ts';
import { silentLogger } from '../../support/silent-logger.ts';
import { assignment, finish, spec, tablesWithTask } from '../state/fixtures.ts';

export function setUp(changes: Partial<ArchiverOptions> = {}) {
  const { tables, apply } = tablesWithTask({ keptFinishedRuns: 2 });
  apply({ type: 'feature-level', level: 2, members: [] });
  const clock = new FakeClock();
  const archive = memoryArchive(tables);
  const options = { keepRuns: null, keepRunsFor: null, keepRunsBytes: null, runsInMemory: 0, ...changes };
  const archiver = new Archiver(options, { ...archive, tables, clock, logger: silentLogger });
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
  /** Of runs with one-letter ids, those that can be read. The others must be reported as expired. */
  const kept = async (ids: string): Promise<string> => {
    const results = await archive.history.findMany([...ids]);
    assert.ok(results.every(({ status }) => status !== 'unknown'));
    return results.map((each) => (each.status === 'found' ? each.run.spec.id : '')).join('');
  };
  return { ...archive, tables, apply, clock, options, archiver, start, end, tick, kept };
}

export function throughSnapshot(tables: Tables): Tables {
  const copy = new Tables();
  const restoration = copy.restore();
  for (const chunk of tables.snapshot()) restoration.take(chunk);
  restoration.finish();
  assert.equal(copy.fingerprint(), tables.fingerprint());
  return copy;
}

export const blobOutput = (digit: string, size: number) =>
  ({ kind: 'blob', sha256: digit.repeat(64), size, truncated: false }) as const;
