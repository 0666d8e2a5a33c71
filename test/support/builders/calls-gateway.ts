/** Builders of what a gateway and its daemon ask of each other. A method that a test does not set fails. */

import { Socket } from 'node:net';
import { TenantPool } from '../../../node/base/lib/tenant-shares.ts';
import type { MeteredPace } from '../../../node/base/lib/turns.ts';
import { RetryGuard } from '../../../node/calls/entries/lambda/retry-guard.ts';
import { Accounts } from '../../../node/calls/gateway/child/accounts.ts';
import { DaemonChannel } from '../../../node/calls/gateway/child/daemon-channel.ts';
import { BUFFER_BYTES } from '../../../node/calls/gateway/clients/buffer-budget.ts';
import { SocketExchange } from '../../../node/calls/gateway/clients/socket-exchange.ts';
import type { GatewayControl, NodeDependencies } from '../../../node/calls/gateway/gateway-service.ts';
import type { LoanPorts } from '../../../node/calls/gateway/loans/ports.ts';
import type { Query, ServiceMessage } from '../../../node/calls/gateway/messages.ts';
import type { Loan, LoanTerms, LoanUse } from '../../../node/calls/host/types.ts';
import { RateLimits } from '../../../node/calls/http/rate-limits.ts';
import type { CallReport } from '../../../node/calls/routing/gateway-calls.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { FakeClock } from '../fake-clock.ts';
import { silentLogger } from '../silent-logger.ts';
import { aClient, anHttpHead, SHARED_CACHE, unexpected } from './calls.ts';

export const NO_PORTS: LoanPorts = {
  openPipes: unexpected,
  openServer: unexpected,
  sample: unexpected,
  thaw() {},
};
export const NO_MESH: NodeDependencies['mesh'] = { call: unexpected, peers: unexpected };
export const NO_USE: LoanUse = {
  periodMs: 50,
  calls: 0,
  failedCalls: 0,
  neutralCalls: 0,
  idleSlots: 0,
  busyMs: 0,
  callMs: 0,
  logs: [],
  failures: [],
  sample: null,
  inputSize: 0,
};

export type GatewayInvocations = NodeDependencies['invocations'] & NodeDependencies['gatewayCalls'];

export function gatewayInvocations(changes: Partial<GatewayInvocations> = {}) {
  const both: GatewayInvocations = {
    lease: { remainingMs: () => Number.POSITIVE_INFINITY },
    invoke: unexpected,
    serve: unexpected,
    describeHosted: unexpected,
    recordRefusal: unexpected,
    recordRequests: unexpected,
    lend: unexpected,
    isBetterElsewhere: unexpected,
    addLentWork: unexpected,
    resolveId: unexpected,
    remotePlacement: unexpected,
    beginSending: unexpected,
    onMoved: unexpected,
    record: unexpected,
    ...changes,
  };
  return { invocations: both, gatewayCalls: both };
}

export const nodeDependencies = (clock: FakeClock): NodeDependencies => ({
  ...gatewayInvocations(),
  mesh: NO_MESH,
  describeNode: () => ({ featureLevel: SUPPORTED_LEVEL, weights: new Map(), logsRequests: false }),
  expiryOf: () => null,
  charge() {},
  clock,
  logger: silentLogger,
});

export function gatewayControl(changes: Partial<GatewayControl> = {}): GatewayControl {
  const newRates = () => new RateLimits({ rateLimit: null }, { clock: new FakeClock() });
  return {
    authenticator: { bearer: unexpected, accessKey: unexpected, vouchFor: unexpected },
    localUser: unexpected,
    lookUp: unexpected,
    probe: unexpected,
    retries: new RetryGuard({ take: () => () => {} }),
    rates: { api: newRates(), urls: newRates() },
    observeRequest() {},
    ...changes,
  };
}

/** The accounts of an event loop that sleeps between its turns, so that no event is read late. */
export function idleAccounts(clock: FakeClock): Accounts {
  let idleMs = 0;
  return new Accounts({ clock, idleMs: () => ++idleMs });
}

export function aPace(clock: FakeClock): MeteredPace {
  const accounts = idleAccounts(clock);
  return accounts.newPace(accounts.other);
}

/** An open exchange that cannot be read or written. */
export const aSocketExchange = (clock: FakeClock): SocketExchange =>
  new SocketExchange(
    { ...anHttpHead(), rawHeaders: [], keepsAlive: true },
    aClient({ address: '127.0.0.1' }),
    aPace(clock),
    {
      socket: new Socket(),
      buffers: new TenantPool(BUFFER_BYTES),
      keepAliveSeconds: unexpected,
      nowMs: unexpected,
      setHeld() {},
      write: unexpected,
      onFinished: unexpected,
    },
  );

export const aCallReport = (changes: Partial<CallReport> = {}): CallReport => ({
  taskId: 'f',
  groups: [],
  rejected: 0,
  demandMs: 0,
  inputSize: null,
  remote: { callMs: 0, wayMs: 0 },
  ...changes,
});

export const PIPE_TERMS = {
  pipes: [],
  process: 'p',
  timeLimitMs: 60_000,
  idleMs: 50,
  cache: SHARED_CACHE,
} satisfies LoanTerms;

export const aLoan = (changes: Partial<Loan> = {}): Loan => ({
  terms: PIPE_TERMS,
  isStopped: false,
  isParked: false,
  park: unexpected,
  wake() {},
  report: unexpected,
  noteBusy: unexpected,
  kill: unexpected,
  close: unexpected,
  ...changes,
});

/** A real channel, whose daemon replies to each query with the result of `answer`. Other messages go to `sent`. */
export function answeredChannel(
  answer: (query: Query) => unknown,
  sent: ServiceMessage[] = [],
): DaemonChannel {
  const channel = new DaemonChannel((message) => {
    if (message.type === 'query')
      channel.receive({ type: 'reply', id: message.query.id, value: answer(message.query) });
    else sent.push(message);
  });
  return channel;
}
