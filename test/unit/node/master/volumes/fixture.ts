/** The master's volume services over a real state, with two fake nodes. Node `a` has more free space. */

import assert from 'node:assert/strict';
import type { ReceivedStatus } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { volumeAttacher } from '../../../../../node/master/volumes/attach.ts';
import { VolumeTransfers } from '../../../../../node/master/volumes/transfers.ts';
import { VolumeService } from '../../../../../node/master/volumes/volume-service.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { VolumeCheck, VolumeReport, VolumeRequest } from '../../../../../protocols/schema/volume.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { memberOf, withPython } from '../../../../support/builders/entities.ts';
import { MIB } from '../../../../support/builders/observation.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice } from '../runs/scheduling-fixture.ts';

export const codeOf = (answer: Answer<unknown>) => (answer.ok ? 'OK' : answer.error.code);
export const problemOf = (answer: Answer<unknown>) => (answer.ok ? '' : answer.error.message);

/** Null means that the node does not respond. */
type Reply = (request: VolumeRequest) => ControlResponse | null;

export function volumeCluster(level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  apply({ type: 'feature-level', level, members: [] });
  const hosts = [NODE_A, NODE_B].map((node, at) => ({
    ...notice(node),
    name: 'ab'.charAt(at),
    ...withPython(),
    spareDiskBytes: 2 ** (40 - at),
  }));
  for (const { node } of hosts) apply({ type: 'member-put', member: memberOf(node) });
  const steps: string[] = [];
  const open = new Set<string>();
  const replies: Partial<Record<VolumeRequest['step']['type'], Reply>> = {};
  let ids = 0;
  const checks: VolumeCheck[] = [];
  /** What the nodes report about each volume. */
  const found: { -readonly [Key in keyof VolumeReport]?: VolumeReport[Key] } = {};
  const silent = new Set<string>();
  const heard = (node: string): ReceivedStatus | undefined => {
    const notice = hosts.find((each) => each.node === node);
    return notice && { notice, aheadMs: 0, receivedAtMs: silent.has(node) ? -1e6 : clock.monotonicMs() };
  };
  const common = { stateStore, nodes: () => hosts, statusCache: { get: heard } };
  const service = new VolumeService({
    ...common,
    clock,
    random: { next: unexpected, id: () => `id${++ids}` },
    propose: async (command) => succeed(apply(command)),
    call: async (node, request) => {
      if (request.type === 'volume-check') {
        checks.push(request);
        if (silent.has(node)) return fail({ code: 'UNREACHABLE', message: 'no route' });
        if (request.accepts) found.wentBack = false;
        const reports = request.volumes.map(({ id }) => ({ id, mark: 0, wentBack: false, ...found }));
        return succeed({ type: request.type, reports });
      }
      assert.ok(request.type === 'volume');
      const { type } = request.step;
      if (type === 'close') open.delete(request.job);
      else open.add(request.job);
      if (type !== 'close' && type !== 'usage') steps.push(type);
      const reply = replies[type]?.(request);
      return reply === null
        ? fail({ code: 'UNREACHABLE', message: 'no route' })
        : succeed(reply ?? { type: 'volume' });
    },
  });
  return {
    stateStore,
    apply,
    clock,
    hosts,
    steps,
    open,
    replies,
    checks,
    found,
    silent,
    service,
    attach: volumeAttacher({ ...common, service }),
    transfers: new VolumeTransfers({ ...common, service }),
    rows: () =>
      stateStore.volumes
        .all()
        .map((each) => `${each.name} ${each.nodeName} ${each.sizeBytes / MIB} ${each.state}`),
    drain: () => apply({ type: 'member-drain', id: NODE_A, drained: true, atMs: 1 }),
    refuse(step: keyof typeof replies) {
      replies[step] = () => ({ type: 'refused', code: 'VOLUME', message: 'broken' });
    },
  };
}
