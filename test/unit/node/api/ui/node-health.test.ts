import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeHealth } from '../../../../../node/api/ui/shared/node-health.ts';

const WELL = { alive: true, drained: false, runs: 1, troubles: [] };

test('a node that responds is not therefore well', () => {
  assert.equal(nodeHealth(WELL), 'well');
  assert.equal(nodeHealth({ ...WELL, stalled: true }), 'stalled');
  assert.equal(nodeHealth({ ...WELL, troubles: ['its disk is full'] }), 'troubled');
  assert.equal(nodeHealth({ ...WELL, alive: false, drained: true }), 'down');
});

test('a node is drained only once its work has ended', () => {
  assert.equal(nodeHealth({ ...WELL, drained: true }), 'draining');
  assert.equal(nodeHealth({ ...WELL, drained: true, runs: 0 }), 'drained');
});
