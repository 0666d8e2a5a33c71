import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasOnlyWorkers, isWorkerCrash, workerGroups } from '../../../../../node/api/health/workers.ts';

const deployed = (runtime: 'http' | 'node') => ({
  handler: { runtime, file: 'w.js', name: 'server' },
  environments: [],
});

test('a server without a web command or an image has only workers', () => {
  const deployment = deployed('http');
  const image = { digest: 'sha256:0', architectures: [] };
  assert.equal(hasOnlyWorkers({ deployment, settings: {} }), true);
  assert.equal(hasOnlyWorkers({ deployment, settings: { serve: 'node s.js' } }), false);
  assert.equal(hasOnlyWorkers({ deployment: { ...deployment, image }, settings: {} }), false);
  assert.equal(hasOnlyWorkers({ deployment: deployed('node'), settings: {} }), false);
});

test('instances count as workers of their own process type only', () => {
  const settings = { scale: { mail: 2, clock: 1 }, processes: { mail: 'm', clock: 'c', unscaled: 'u' } };
  assert.deepEqual(workerGroups({ settings }, [{}, { process_type: 'mail' }]), [
    { type: 'mail', wanted: 2, running: 1, outdated: 0, failing: 0 },
    { type: 'clock', wanted: 1, running: 0, outdated: 0, failing: 0 },
  ]);
  const looping = { type: 'mail', wanted: 2, running: 0, outdated: 0, failing: 2 };
  assert.deepEqual(workerGroups({ settings }, [{ process_type: 'mail' }], [looping])[0], looping);
});

test('neither a worker that a deploy stopped nor a failed call is a crash', () => {
  const entry = { stream: 'error', request_id: 'mail', text: '[mail ended: exit status 1]\n' } as const;
  assert.equal(isWorkerCrash(entry), true);
  assert.equal(isWorkerCrash({ ...entry, stream: 'stderr' }), false);
  assert.equal(isWorkerCrash({ ...entry, request_id: '4f2a' }), false);
});
