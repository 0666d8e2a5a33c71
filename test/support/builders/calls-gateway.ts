/** Builders of what a gateway and its daemon ask of each other. A method that a test does not set fails. */

import { DaemonChannel } from '../../../node/calls/gateway/child/daemon-channel.ts';
import type { NodeDependencies } from '../../../node/calls/gateway/gateway-service.ts';
import type { GatewayControl } from '../../../node/calls/gateway/handoff.ts';
import type { LoanPorts } from '../../../node/calls/gateway/loans/ports.ts';
import type { ChannelMessage, Query } from '../../../node/calls/gateway/messages.ts';
import type { Loan, LoanUse } from '../../../node/calls/host/types.ts';
import { ConnectionShares } from '../../../node/calls/http/connection-shares.ts';
import { RateLimits } from '../../../node/calls/http/rate-limits.ts';
import { FakeClock } from '../fake-clock.ts';
import { SHARED_CACHE, unexpected } from './calls.ts';

export const NO_PORTS: LoanPorts = { openPipes: unexpected, openServer: unexpected, sample: unexpected };
export const NO_MESH: NodeDependencies['mesh'] = { call: unexpected, peers: unexpected };
export const NO_USE: LoanUse = {
  periodMs: 50,
  calls: 0,
  failedCalls: 0,
  busyMs: 0,
  callMs: 0,
  logs: [],
  failures: [],
  sample: null,
};

export type GatewayInvocations = NodeDependencies['invocations'] & NodeDependencies['gatewayCalls'];

export function gatewayInvocations(changes: Partial<GatewayInvocations> = {}) {
  const both: GatewayInvocations = {
    lease: { remainingMs: () => Number.POSITIVE_INFINITY },
    invoke: unexpected,
    serve: unexpected,
    describeHosted: unexpected,
    forPeers: { lend: unexpected, recordLent: unexpected },
    recordRefusal: unexpected,
    lend: unexpected,
    recordLent: unexpected,
    resolveId: unexpected,
    remotePlacement: unexpected,
    beginSending: unexpected,
    recordSent: unexpected,
    ...changes,
  };
  return { invocations: both, gatewayCalls: both };
}

export const gatewayControl = (changes: Partial<GatewayControl> = {}): GatewayControl => ({
  authenticator: { bearer: unexpected, accessKey: unexpected, vouchFor: unexpected },
  lookUp: unexpected,
  retries: { claim: unexpected, settle: unexpected },
  rates: new RateLimits({ rateLimit: null }, { clock: new FakeClock() }),
  shares: new ConnectionShares({ maxConnections: 16, maxConnectionsPerAddress: 16 }),
  takeShare: unexpected,
  ...changes,
});

export const aLoan = (slots: number, changes: Partial<Loan> = {}): Loan => ({
  terms: { pipes: [], slots, timeLimitMs: 60_000, idleMs: 50, cache: SHARED_CACHE },
  isStopped: false,
  report: unexpected,
  handOver: unexpected,
  send: unexpected,
  shrink: unexpected,
  kill: unexpected,
  close: unexpected,
  ...changes,
});

/** A real channel, whose daemon replies to each query with the result of `answer`. Other messages go to `sent`. */
export function answeredChannel(
  answer: (query: Query) => unknown,
  sent: ChannelMessage[] = [],
): DaemonChannel {
  const channel = new DaemonChannel((message) => {
    if ('query' in message) channel.receive({ type: 'reply', id: message.id, value: answer(message) });
    else sent.push(message);
  });
  return channel;
}
