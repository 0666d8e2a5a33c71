import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayBorrow } from '../../../../node/worker/handlers/borrowed-run.ts';
import {
  attemptWorkload,
  installsDependencies,
  isInterchangeable,
  type Workload,
} from '../../../../node/worker/workload.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING } from '../../../../protocols/schema/function.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { anInstance } from '../../../support/builders/workloads.ts';

const BLOB = { sha256: 'a'.repeat(64), size: 1 };
const dependencies = { runtime: 'python', manifest: BLOB.sha256, lock: BLOB, environments: [] } as const;
const image = { sha256: BLOB.sha256, variants: [] };
const deployment = { handler: { runtime: 'python', file: 'a.py', name: 'f' }, dependencies, image } as const;
const BASE: Partial<Dispatch> = {
  deployment,
  reuseProcess: true,
  secrets: [{ name: 'A', value: Buffer.of(1) }],
};
const measure = { profiler: 'wallclock', ways: 1, wayBytes: 1 } as const;
const step = (stage: 'install' | 'build') => ({ stage, runtime: 'python', platform: 'p' }) as const;

test('a dispatch becomes one kind of attempt, and only a plain run borrows a process', () => {
  const described = [{}, { measure }, { argv: ['ls'] }, { build: step('build') }, { build: step('install') }]
    .map((changes) => attemptWorkload(dispatchOf({ ...BASE, ...changes })))
    .map((workload) => [workload.job.kind, mayBorrow(workload), installsDependencies(workload.job)].join());
  assert.deepEqual(described, [
    'run,true,false',
    'benchmark,false,false',
    'command,false,false',
    'build,false,false',
    'build,false,true',
  ]);
});

const mayShare = (changes: Partial<Dispatch>) =>
  isInterchangeable(anInstance(BASE), attemptWorkload(dispatchOf({ ...BASE, ...changes })));

test('a process is reused if only its policy, its job or the copies of its code differ', () => {
  for (const changes of [
    { runId: 'other', parameters: '1', qualifier: 'live', outputs: [] },
    { timeLimitMs: 1, maxSlowdown: 1.1, ways: 9, scaling: { ...DEFAULT_SCALING, minInstances: 3 } },
    { secrets: [{ name: 'A', value: Uint8Array.of(1) }] },
    { deployment: { ...deployment, revision: 2 } },
    { deployment: { ...deployment, image: { ...image, stored: ['amd64'] } } },
    {
      deployment: {
        ...deployment,
        dependencies: { ...dependencies, environments: [{ ...BLOB, platform: 'p' }] },
      },
    },
  ])
    assert.ok(mayShare(changes), JSON.stringify(changes));
});

test('a process is not reused if anything differs that was fixed at its start', () => {
  for (const changes of [
    { secrets: [{ name: 'A', value: Buffer.of(2) }] },
    { environment: [{ name: 'A', value: '1' }] },
    { scaling: { ...DEFAULT_SCALING, concurrency: 2 } },
    { memoryBytes: 1 },
    { healthPath: '/up' },
    { deployment: { ...deployment, revision: 3 } },
    { deployment: { ...deployment, image: { ...image, sha256: 'b'.repeat(64) } } },
    { deployment: { ...deployment, dependencies: { ...dependencies, lock: { ...BLOB, size: 2 } } } },
  ])
    assert.ok(!mayShare(changes), JSON.stringify(changes));
});

test('a worker is interchangeable only with a worker of its type, even if the settings are equal', () => {
  const server = anInstance(BASE);
  const worker = (processType: string): Workload => ({ ...server, job: { kind: 'worker', processType } });
  assert.deepEqual(
    [worker('mail'), worker('clock'), server].map((other) => isInterchangeable(worker('mail'), other)),
    [true, false, false],
  );
});
