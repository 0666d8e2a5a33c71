/** Serves the calls that other nodes, other gateways and the daemon send to this gateway, on this node's processes. */

import type { Socket } from 'node:net';
import { secureInbound } from '../../../../protocols/call-link/index.ts';
import type { LinkKind } from '../../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Call, CallResult, HostLoad } from '../../../../protocols/schema/invocation.ts';
import { NO_INSTANCE, notStarted } from '../../../../protocols/schema/invocation.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { memoized } from '../../../base/lib/memoized.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { NO_TENANT } from '../../../base/lib/tenant-shares.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import { pacedDuplex } from '../../../base/net/paced-duplex.ts';
import type { Tracing } from '../../../base/tracing/tracing.ts';
import { tracedCall } from '../../../base/tracing/tracing.ts';
import { payerOf } from '../../entries/control.ts';
import type { Hosted } from '../../routing/gateway-calls.ts';
import { answerProbe, PROBE_TASK } from '../../routing/link-watch.ts';
import { CALLS_PER_REPORT } from '../call-groups.ts';
import { serveLink } from '../call-links.ts';
import type { Accounts } from '../child/accounts.ts';
import type { AnswerCache } from '../child/answer-cache.ts';
import type { DaemonChannel } from '../child/daemon-channel.ts';
import type { Reports } from '../child/reports.ts';
import type { TrafficPauses } from '../child/traffic-pauses.ts';
import type { Borrower } from '../loans/borrower.ts';
import type { WaitingCalls } from '../loans/waiting-calls.ts';
import { sampleSizeAside } from '../sample-size.ts';
import type { IssuedPass } from './link-passes.ts';

/** The refusal after which the calling side closes the link. The host would lose the calls that are on their way. */
export const LINK_CLOSING = 'the gateway of its node is stopping';
/** A link that has had a call within this time may have another on its way, or an unsent result. */
export const LINK_QUIET_MS = 1000;
export const LINK_KEEP_ALIVE_MS = 5000;
/** The daemon's figures of a function, which results carry, are renewed after `leastMs` and some calls, or `mostMs`. */
export const LOAD_AGE = { leastMs: 100, mostMs: 1000 };

interface KnownLoad {
  load: HostLoad;
  askedAtMs: number;
  /** The calls since then. */
  calls: number;
}

interface Dependencies {
  readonly channel: Pick<DaemonChannel, 'ask'>;
  readonly borrower: Pick<Borrower, 'invoke'>;
  readonly waiting: Pick<WaitingCalls, 'queue'>;
  readonly answers: Pick<AnswerCache, 'get' | 'confirm'>;
  readonly accounts: Pick<Accounts, 'of' | 'other' | 'newPace'>;
  readonly pauses: Pick<TrafficPauses, 'begin'>;
  readonly reports: Pick<Reports, 'addPath'>;
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
}

export class PeerHost {
  isDraining = false;
  /** The number of calls in progress. */
  calls = 0;
  #calledAtMs = Number.NEGATIVE_INFINITY;
  readonly #deps: Dependencies;
  /** The call links, each with its node. */
  readonly #links = new Map<Socket, NodeId>();
  readonly #loads = memoized(({ load }: Hosted) => ({
    load,
    askedAtMs: this.#deps.clock.monotonicMs(),
    calls: 0,
  }));

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** A draining gateway waits for this to end, so that busy callers get `LINK_CLOSING` and close their links. */
  get expectsCalls(): boolean {
    return this.#links.size > 0 && this.#deps.clock.monotonicMs() - this.#calledAtMs < LINK_QUIET_MS;
  }

  /** Serves a link from another node until it closes. Never rejects. */
  async accept(socket: Socket, { kind, key, member }: IssuedPass): Promise<void> {
    this.#links.set(socket, member);
    socket.once('close', () => this.#links.delete(socket));
    const secure = await secureInbound(socket.setKeepAlive(true, LINK_KEEP_ALIVE_MS), key);
    if (secure !== null) await this.serve(secure, kind, true);
  }

  /** A link is charged to the tenant of its latest call. This release uses one link for each tenant. */
  serve(socket: Socket, kind: LinkKind, isRemote: boolean): Promise<void> {
    const { accounts, clock } = this.#deps;
    const pace = accounts.newPace(accounts.other);
    const onCall = (taskId: string, call: Call): Promise<CallResult> => {
      // A local caller has no other way to the pipes that this gateway still has.
      if (this.isDraining && isRemote) {
        this.#calledAtMs = clock.monotonicMs();
        return Promise.resolve(notStarted(LINK_CLOSING));
      }
      this.calls += 1;
      return this.#execute(taskId, call, pace).finally(() => {
        this.calls -= 1;
        this.#calledAtMs = clock.monotonicMs();
      });
    };
    return serveLink(pacedDuplex(socket, pace), kind, { onCall, clock });
  }

  /** Closes the links from one node, or with null from all. */
  drop(node: NodeId | null): void {
    for (const [socket, member] of this.#links) if (node === null || member === node) socket.destroy();
  }

  async #execute(taskId: string, call: Call, pace: MeteredPace): Promise<CallResult> {
    const { channel, borrower, waiting, answers, accounts, reports } = this.#deps;
    // A probe vouches for the daemon too, because calls need it.
    await answers.confirm();
    if (taskId === PROBE_TASK) return answerProbe(call);
    const hosted = await answers.get(
      `hosted ${taskId}`,
      () => channel.ask('hosted', { taskId }),
      (answer) => (answer === null ? 0 : Number.POSITIVE_INFINITY),
      (answer) => (answer === null ? NO_TENANT : tenantOf(answer.task)),
    );
    if (hosted === null) return NO_INSTANCE;
    const { task } = hosted;
    const known = this.#loads(hosted);
    pace.account = accounts.of(payerOf(task));
    using pause = new DisposableStack();
    if (pace.account.isUrgent) pause.defer(this.#deps.pauses.begin());
    reports.addPath('received');
    const result = await tracedCall(this.#deps, task.name, call, (child) =>
      borrower.invoke(task, child, true),
    );
    if (result !== null) return { ...result, ...this.#loadOf(task.id, known) };
    const inputSize = await sampleSizeAside(task, call.event, pace);
    const answer = await waiting.queue(task, call, { isFromClient: false, inputSize }).answer;
    return answer.ok ? answer.value : notStarted(answer.error.message);
  }

  /** Returns the latest figures unless they are outdated, so that no call waits for the daemon. */
  #loadOf(taskId: string, known: KnownLoad): { readonly load?: HostLoad } {
    const { channel, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const validMs = ++known.calls < CALLS_PER_REPORT ? LOAD_AGE.mostMs : LOAD_AGE.leastMs;
    const latest = nowMs < known.askedAtMs + 2 * LOAD_AGE.mostMs ? { load: known.load } : {};
    if (nowMs < known.askedAtMs + validMs) return latest;
    known.askedAtMs = nowMs;
    known.calls = 0;
    channel.ask('hosted', { taskId }).then(
      (answer) => Object.assign(known, answer && { load: answer.load }),
      () => undefined,
    );
    return latest;
  }
}
