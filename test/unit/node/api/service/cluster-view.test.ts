import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listProblems, viewCluster } from '../../../../../node/api/service/cluster-view.ts';
import { sumReservations } from '../../../../../node/api/service/reservations.ts';
import { type PeerViolation, VIOLATIONS } from '../../../../../node/cluster/consensus/protocol-violations.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { STALLED } from '../../../../../node/cluster/membership/stall.ts';
import {
  MAX_LISTED_PROBLEMS,
  ofFunction,
  type Problem,
  Subject,
} from '../../../../../protocols/schema/problem.ts';
import type { PeerView } from '../../../../../protocols/schema/views.ts';
import { MOVE_AWAY } from '../../../../../protocols/schema/volume-advice.ts';
import { decode, encode } from '../../../../../protocols/wire/codec.ts';
import { memberOf, noticeOf, peerId, shareOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { putVolume } from '../../../../support/builders/volumes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

test('cluster health reports a member that recently violated the Raft protocol, with a remedy', () => {
  const self = peerId('self');
  const liar = peerId('liar');
  const clock = new FakeClock(10_000_000);
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(liar, { id: liar, name: 'mallory' }) });
  const now = clock.monotonicMs();
  const violations: PeerViolation[] = [
    { peer: liar, violation: 'second-leader', count: 3, lastAtMs: now - 1000 },
    { peer: liar, violation: 'unsound-append', count: 1, lastAtMs: now - 3_600_000 },
    { peer: self, violation: 'not-a-voter', count: 1, lastAtMs: now },
  ];
  const { health } = viewCluster({
    consensus: { status: () => emptyStatus(self), violations: () => violations },
    stateStore,
    statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
    mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  });
  const named = health.reasons.filter((reason) => reason.includes('examine it'));
  assert.deepEqual(named, [
    `mallory (10.0.0.1): it ${VIOLATIONS['second-leader'].says}: examine it, or remove it with: fsched node remove ${liar}`,
  ]);
});

test('cluster health reports a member that runs as two processes, with both addresses and a remedy', () => {
  const self = peerId('self');
  const id = peerId('voter');
  const clock = new FakeClock(10_000_000);
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(id, { id, name: 'alice' }) });
  const twins = { id, kept: '/ip4/10.0.0.1/tcp/8300', refused: '/ip4/10.0.0.2/tcp/8300' };
  const reasonsAt = (lastAtMs: number): string[] =>
    viewCluster({
      consensus: { status: () => emptyStatus(self), violations: () => [] },
      stateStore,
      statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
      mesh: { id: self, peers: () => [], duplicatePeers: () => [{ ...twins, lastAtMs }] },
      clusterId: () => null,
      clock,
    }).health.reasons.filter((reason) => reason.includes('twice'));
  assert.deepEqual(reasonsAt(clock.monotonicMs() - 3_600_000), []);
  assert.deepEqual(reasonsAt(clock.monotonicMs()), [
    `alice (10.0.0.1): it runs twice, at ${twins.kept} and ${twins.refused}, and the second is refused: stop the one that has the older data, ${MOVE_AWAY}, and let it join as a new node`,
  ]);
});

test("cluster health reports how far a member's clock differs from the majority", () => {
  const ids = ['self', 'right', 'wrong', 'old'].map(peerId) as [string, string, string, string];
  const [self, right, wrong, old] = ids;
  const clock = new FakeClock(10_000_000);
  const { stateStore, apply } = stateWithTask();
  const statusCache = new NodeStatusCache({ clock, logger: silentLogger });
  for (const id of ids) apply({ type: 'member-put', member: memberOf(id, { id, name: id.slice(-5) }) });
  const now = clock.nowMs();
  const { atMs: _, ...untold } = noticeOf(old);
  const notices = [noticeOf(self, { atMs: now }), noticeOf(right, { atMs: now - 100 }), untold];
  for (const notice of [...notices, noticeOf(wrong, { atMs: now - 35_000 })])
    assert.ok(statusCache.receive(notice));
  const peers = ids.map((id) => ({ ...peerOf(id), lastHeardAtMs: clock.monotonicMs() }));
  const { health } = viewCluster({
    consensus: { status: () => emptyStatus(self), violations: () => [] },
    stateStore,
    statusCache,
    mesh: { id: self, peers: () => peers, duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  });
  const named = health.reasons.filter((reason) => reason.includes('clock'));
  assert.equal(named.length, 1);
  assert.match(
    named[0] ?? '',
    new RegExp(`^${wrong.slice(-5)} .*its clock is 35 s behind that of the others`),
  );
});

const peerOf = (id: string): PeerView => ({
  id,
  connected: true,
  addresses: [],
  remoteAddress: null,
  rttMs: null,
  lastHeardAtMs: null,
  redial: null,
});

test("the cluster view shows each member's drain state, run count and replication lag", () => {
  const [master, other, silent] = ['master', 'other', 'silent'].map(peerId) as [string, string, string];
  const { stateStore, apply } = stateWithTask();
  for (const id of [master, other, silent]) apply({ type: 'member-put', member: memberOf(id) });
  apply({ type: 'member-drain', id: other, drained: true, atMs: 1 });
  apply({ type: 'run-create', spec: spec('placed'), assignment: assignment({ node: other }) });
  apply({ type: 'run-create', spec: spec('waiting'), assignment: null });
  const clock = new FakeClock();
  const progress = new Map([[other, { matchIndex: 7, nextIndex: 8, active: true, caughtUp: true }]]);
  const { members } = viewCluster({
    consensus: {
      status: () => ({ ...emptyStatus(master), role: 'leader', leader: master, lastIndex: 9, progress }),
      violations: () => [],
    },
    stateStore,
    statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
    mesh: { id: master, peers: () => [], duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  });
  assert.deepEqual(
    members.map(({ drained, runs, lag }) => [drained, runs, lag]),
    [
      [false, 0, 0],
      [true, 1, 2],
      [false, 0, null],
    ],
  );
});

test("the cluster view prefers a member's non-loopback address", () => {
  const self = peerId('self');
  const id = peerId('voter');
  const clock = new FakeClock();
  const { stateStore, apply } = stateWithTask();
  const addresses = ['/ip4/127.0.0.1/tcp/8300', '/ip6/::1/tcp/8300', '/ip4/10.0.0.2/tcp/8300'];
  apply({ type: 'member-put', member: memberOf(id, { id, addresses }) });
  const { members } = viewCluster({
    consensus: { status: () => emptyStatus(self), violations: () => [] },
    stateStore,
    statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
    mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  });
  assert.deepEqual([members[0]?.host, members[0]?.member.addresses[0]], ['10.0.0.2', addresses[2]]);
});

test("a tenant's view has its own warnings and run ids, and no node's warnings", () => {
  const id = peerId('self');
  const clock = new FakeClock();
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(id) });
  for (const name of ['red', 'red.a', 'reds']) apply(putTenant(name));
  for (const [runId, tenant] of Object.entries({ own: 'red.a', foreign: 'reds' }))
    apply({ type: 'run-create', spec: spec(runId, { tenant }), assignment: assignment({ node: id }) });
  const runs = ['own', 'foreign', 'unknown'].map((runId) => shareOf({ runId }));
  const view = (takesRuns: boolean, troubles: string[], problems: Problem[] = []) => {
    const statusCache = new NodeStatusCache({ clock, logger: silentLogger });
    statusCache.receive(noticeOf(id, { runs, takesRuns, troubles }));
    const consensus = { status: () => ({ ...emptyStatus(id), leader: id }), violations: () => [] };
    const mesh = { id, peers: () => [], duplicatePeers: () => [] };
    return viewCluster(
      { consensus, stateStore, statusCache, mesh, clusterId: () => null, clock },
      problems,
      'red',
    );
  };
  const { health, members } = view(true, ['secret']);
  assert.deepEqual(health, { state: 'healthy', reasons: [], problems: [], tenantReasons: [] });
  assert.deepEqual(
    members[0]?.capacity?.domains[0]?.runs.map(({ runId }) => runId),
    ['own', 'other1', 'other2'],
  );
  const of = (code: 'workers-short' | 'calls-failing', tenant: string) =>
    ofFunction(code, { tenant, name: 'f' }, 'why');
  const own = view(
    false,
    [],
    [of('workers-short', 'red.a'), of('workers-short', 'reds'), of('calls-failing', 'red')],
  ).health;
  assert.deepEqual(
    own.problems?.map(({ tenant }) => tenant),
    ['red.a', 'red'],
  );
  assert.match(own.reasons.join('\n'), /^function f of red.a: why;[^\n]*$/);
  assert.deepEqual(own.tenantReasons, own.reasons);
  assert.equal(view(true, [], [of('calls-failing', 'red')]).health.state, 'healthy');
  const impaired = view(false, ['secret']);
  assert.equal(impaired.health.state, 'degraded');
  assert.deepEqual(impaired.health.tenantReasons, []);
  assert.doesNotMatch(JSON.stringify(impaired), /secret/);
});

test('cluster health names a stalled voter once, and counts it against the quorum', () => {
  const self = peerId('self');
  const clock = new FakeClock();
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(self, { name: 'alice' }) });
  const statusCache = new NodeStatusCache({
    commitIndex: () => 1,
    stallLimitMs: 0,
    clock,
    logger: silentLogger,
  });
  const configuration = { voters: [self, 'b', 'c'], learners: [] };
  for (const [sequence, troubles] of [[], [STALLED]].entries()) {
    statusCache.receive(
      noticeOf(self, {
        sequence,
        troubles,
        troubleCodes: ['node-stalled'],
        logProgress: { index: 0, chunks: 0 },
      }),
    );
    const { reasons } = viewCluster({
      consensus: {
        status: () => ({ ...emptyStatus(self), leader: 'b', configuration }),
        violations: () => [],
      },
      stateStore,
      statusCache,
      mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
      clusterId: () => null,
      clock,
    }).health;
    assert.equal(reasons.filter((each) => each.startsWith('alice') && each.endsWith(STALLED)).length, 1);
    assert.ok(reasons.some((each) => each.includes('quorum')));
  }
});

test('each warning that may end a member names its volumes, but not those of other tenants', () => {
  const self = peerId('self');
  const id = peerId('node-a');
  const clock = new FakeClock();
  const lastAtMs = clock.monotonicMs();
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(id, { name: 'alice' }) });
  apply(putTenant('red'));
  apply(putVolume({ name: 'orders' }));
  apply(putVolume({ id: 'v2', name: 'elsewhere', node: self }));
  const violation: PeerViolation = { peer: id, violation: 'second-leader', count: 1, lastAtMs };
  const dependencies = {
    consensus: { status: () => emptyStatus(self), violations: () => [violation] },
    stateStore,
    statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
    mesh: { id: self, peers: () => [], duplicatePeers: () => [{ id, kept: 'a', refused: 'b', lastAtMs }] },
    clusterId: () => null,
    clock,
  };
  const reasons = viewCluster(dependencies).health.reasons.filter((each) => each.startsWith('alice'));
  assert.deepEqual(
    reasons.map((each) => /the volume (\w+)/.exec(each)?.[1]),
    ['orders', 'orders', 'orders'],
  );
  assert.doesNotMatch(viewCluster(dependencies, [], 'red').health.reasons.join(), /orders/);
});

test('a problem has the name that the log would store, also for the longest alias', () => {
  const self = peerId('self');
  const clock = new FakeClock();
  const dependencies = {
    consensus: { status: () => emptyStatus(self), violations: () => [] },
    stateStore: stateWithTask().stateStore,
    statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
    mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  };
  const name = `${'f'.repeat(255)}@${'a'.repeat(128)}`;
  const { subject } = listProblems(dependencies, [ofFunction('alias-shut-out', { name }, '')]).at(
    -1,
  ) as Problem;
  assert.deepEqual(decode(Subject, encode(Subject, subject)), subject);
});

test("a lost worker does not risk the quorum, and only the master omits a status's cluster problems", () => {
  const self = peerId('self');
  const clock = new FakeClock();
  const { stateStore, apply } = stateWithTask();
  for (const id of [self, peerId('worker')]) apply({ type: 'member-put', member: memberOf(id) });
  const statusCache = new NodeStatusCache({ clock, logger: silentLogger });
  statusCache.receive(noticeOf(self, { troubles: ['why'], troubleCodes: ['archive-failing'] }));
  const status = { ...emptyStatus(self), leader: self, configuration: { voters: [self], learners: [] } };
  const dependencies = {
    consensus: { status: () => status, violations: () => [] },
    stateStore,
    statusCache,
    mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
    clusterId: () => null,
    clock,
  };
  const codes = (ofMaster?: Problem[]) => listProblems(dependencies, ofMaster).map(({ code }) => code);
  assert.deepEqual(codes([]), ['node-down']);
  assert.deepEqual(codes().sort(), ['archive-failing', 'node-down']);
});

test('a build reserves its memory but no CPU, because other work may use that', () => {
  const needs = { cpus: 1, memoryBytes: 1000 };
  const holders = (['run', 'build'] as const).map((purpose) => ({
    spec: spec(purpose, { purpose, needs }),
    assignment: assignment(),
  }));
  assert.deepEqual(sumReservations(holders, []), { cpus: 1, memoryBytes: 2000 });
});

test("a list that is cut still has each kind of a tenant's problems", () => {
  const self = peerId('self');
  const clock = new FakeClock();
  const problem = (name: string, code: Problem['code']): Problem => ({
    subject: { kind: 'function', tenant: 'acme', name },
    code,
    details: code,
  });
  const { health } = viewCluster(
    {
      consensus: { status: () => emptyStatus(self), violations: () => [] },
      stateStore: stateWithTask().stateStore,
      statusCache: new NodeStatusCache({ clock, logger: silentLogger }),
      mesh: { id: self, peers: () => [], duplicatePeers: () => [] },
      clusterId: () => null,
      clock,
    },
    [
      ...Array.from({ length: MAX_LISTED_PROBLEMS }, (_, at) => problem(`f${at}`, 'sandbox-missing')),
      problem('shop', 'calls-failing'),
    ],
  );
  assert.equal(health.problems?.length, MAX_LISTED_PROBLEMS);
  assert.partialDeepStrictEqual(health.problems, [{ code: 'calls-failing', name: 'shop' }]);
});
