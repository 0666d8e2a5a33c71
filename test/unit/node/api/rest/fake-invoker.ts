import { ClusterActivity, type DirectInvocations } from '../../../../../node/calls/routing/activity.ts';
import type { Invocations } from '../../../../../node/calls/routing/invocations.ts';
import type { FinishedCall, LeaseKind } from '../../../../../node/calls/routing/types.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Call } from '../../../../../protocols/schema/invocation.ts';
import { type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

/** A fake invoker in which every function name resolves to a handler that returns its event. */
export class FakeInvoker implements DirectInvocations {
  isSupported = true;
  readonly calls: Call[] = [];
  readonly leaseMs: Partial<Record<LeaseKind, number>> = {};
  readonly lease: DirectInvocations['lease'] = {
    remainingMs: (kind) => this.leaseMs[kind] ?? Number.POSITIVE_INFINITY,
    refusal: (kind) =>
      this.lease.remainingMs(kind) > 0 ? null : { code: 'UNAVAILABLE', message: `no lease for ${kind}` },
    confirm: async (kind) => {
      const refusal = this.lease.refusal(kind);
      return refusal === null ? succeed(undefined) : fail(refusal);
    },
  };
  resolve: DirectInvocations['resolve'] = async (name, tenant) =>
    succeed({ ...TASK, name, tenant, version: 1 });
  invoke: DirectInvocations['invoke'] = async (_task, call) => {
    this.calls.push(call);
    return succeed({ type: 'value', value: call.event, durationMs: 1 });
  };
  invokeUncounted: DirectInvocations['invoke'] = (task, call) => this.invoke(task, call);
  readonly listeners: ((call: FinishedCall) => void)[] = [];
  onCall: DirectInvocations['onCall'] = (listener) => {
    this.listeners.push(listener);
    return () => {};
  };
  readonly refusals: Parameters<Invocations['recordRefusal']>[] = [];
  recordRefusal: Invocations['recordRefusal'] = (...refusal) => void this.refusals.push(refusal);
  recordRejection = (task: Task, failure: ApiFailure): void => {
    for (const listener of this.listeners) listener({ task, answer: fail(failure), latencyMs: 0 });
  };
  /** The activity of a cluster without members. */
  activity: DirectInvocations['activity'] = new ClusterActivity({
    stateStore: new StateStore(),
    clock: { nowMs: () => 0 },
    mesh: { call: async () => fail({ code: 'UNREACHABLE', message: 'there is no member' }) },
  });
}
