import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seal } from '../../../../../node/base/secrets/sealing.ts';
import { shapesCode, trustOfRun, withTrust } from '../../../../../node/master/access/trusted-code.ts';
import type { ClusterState } from '../../../../../node/master/cluster/feature-level.ts';
import { FEATURES } from '../../../../../protocols/schema/features.ts';
import type { Answer } from '../../../../../protocols/schema/outcome.ts';
import type { Trust } from '../../../../../protocols/schema/trust.ts';
import { memberOf, noticeOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { statusOf } from '../../../../support/builders/scheduling.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const MARK = { untrusted: true } as const;
const OWN = { name: 'f' };
const THEIRS = { name: 'f', tenant: 'acme' };

/** Each member's id says what it is like. */
const clusterOf = (ids: readonly ('sandboxed' | 'open' | 'unheard')[], level = 0): ClusterState => ({
  stateStore: {
    featureLevel: FEATURES.trustedCode.level + level,
    members: () => ids.map((id) => memberOf(id)),
  },
  statusCache: {
    get: (id) =>
      id === 'unheard' ? undefined : statusOf(noticeOf(id, id === 'open' ? { trustedOnly: true } : {})),
  },
});
const OPEN = clusterOf(['open']);
const MIXED = clusterOf(['open', 'sandboxed']);

const verdictOf = (answer: Answer<Trust & { readonly name?: string }>): string =>
  answer.ok ? (answer.value.untrusted ? 'marked' : 'unmarked') : answer.error.code;

test('a version is marked if any of its sources is, and refused if no member may run it', () => {
  assert.equal(verdictOf(withTrust(OWN, [{}, undefined], OPEN)), 'unmarked');
  assert.equal(verdictOf(withTrust(OWN, [{}, MARK], MIXED)), 'marked');
  assert.equal(verdictOf(withTrust(OWN, [MARK], OPEN)), 'CONFLICT');
  assert.equal(verdictOf(withTrust(THEIRS, [{}], OPEN)), 'CONFLICT');
  assert.equal(verdictOf(withTrust(THEIRS, [MARK], MIXED)), 'unmarked');
  assert.equal(verdictOf(withTrust(OWN, [MARK], clusterOf(['open', 'unheard']))), 'marked');
  assert.equal(verdictOf(withTrust(OWN, [MARK], clusterOf([]))), 'marked');
});

test('below the feature level, work that would be marked is refused if a node lacks a sandbox', () => {
  assert.equal(verdictOf(withTrust(OWN, [MARK], clusterOf(['sandboxed'], -1))), 'unmarked');
  assert.equal(verdictOf(withTrust(OWN, [MARK], clusterOf(['sandboxed', 'open'], -1))), 'CONFLICT');
});

test('a run is refused for good if it is untrusted itself, and for now if its version is', () => {
  assert.equal(verdictOf(trustOfRun(OWN, false, OPEN)), 'unmarked');
  assert.equal(verdictOf(trustOfRun(OWN, true, OPEN)), 'CONFLICT');
  assert.equal(verdictOf(trustOfRun(OWN, true, MIXED)), 'marked');
  assert.equal(verdictOf(trustOfRun(THEIRS, false, OPEN)), 'UNAVAILABLE');
  assert.equal(verdictOf(trustOfRun(THEIRS, true, MIXED)), 'unmarked');
});

test('a command keeps a mark of its own, because its schedule outlasts an untrusted version', () => {
  assert.equal(verdictOf(trustOfRun({ ...OWN, ...MARK }, true, MIXED)), 'marked');
});

test('a command, undeclared files and a replaced secret are more than data', () => {
  const program = { ...TASK, command: 'python3' };
  const inputs = [{ name: 'json.py' }];
  assert.equal(shapesCode(program, { command: 'sh', inputs }), false, 'an administrator');
  assert.equal(shapesCode(program, MARK), false);
  assert.equal(shapesCode(program, { ...MARK, command: 'python3' }), false);
  assert.equal(shapesCode(program, { ...MARK, command: 'sh' }), true);
  assert.equal(shapesCode(handlerTask('f'), { ...MARK, command: 'python' }), false, "the runtime's name");
  assert.equal(shapesCode(program, { ...MARK, inputs }), true);
  assert.equal(shapesCode({ ...program, settings: { inputs: ['json.py'] } }, { ...MARK, inputs }), false);
  const keyed = {
    ...program,
    secrets: [seal(new Uint8Array(32), 'task f', { name: 'KEY', value: Buffer.from('a') })],
  };
  assert.equal(shapesCode(keyed, { ...MARK, secrets: [{ name: 'KEY' }] }), true);
  assert.equal(shapesCode(keyed, { ...MARK, secrets: [{ name: 'OTHER' }] }), false);
});
