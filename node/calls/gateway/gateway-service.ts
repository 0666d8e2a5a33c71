/**
 * Answers one channel of one gateway, from the same `Control` that the daemon's own calls use. Every limit therefore
 * counts each call once, whichever process serves the call.
 */
import type { Socket } from 'node:net';
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import { type Answer, fail } from '../../../protocols/schema/outcome.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import { RemoteClient } from '../../../protocols/stream/handler.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import { ApiError, INTERNAL_ERROR } from '../http/errors.ts';
import type { GatewayCalls } from '../routing/gateway-calls.ts';
import type { Invocations } from '../routing/invocations.ts';
import type { Leases } from '../routing/types.ts';
import type { CallPath, GatewayControl } from './handoff.ts';
import { Lender } from './loans/lender.ts';
import type { ChannelMessage, ChannelReply, Forward, PassedCall, Queries, Query } from './messages.ts';
import { obtainPass } from './peers/link-passes.ts';
import { Placements } from './peers/placements.ts';

/**
 * How long a gateway may use its cached answers without hearing from the daemon. State changes are pushed to gateways,
 * so this time matters only for a gateway that does not read its messages.
 */
export const LEASE_MS = 1000;

export interface NodeDependencies {
  readonly invocations: Pick<Invocations, 'invoke' | 'serve' | 'resolveId' | 'recordRefusal'> & {
    readonly lease: Pick<Leases, 'remainingMs'>;
  };
  readonly gatewayCalls: Omit<GatewayCalls, 'isSending' | 'drain'>;
  readonly mesh: Pick<Mesh, 'call' | 'peers'>;
  readonly featureLevel: () => number;
  /** Returns the wall-clock time at which a token expires, or null if it never expires. */
  readonly expiryOf: (token: TokenId) => number | null;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly logger: Logger;
}

export interface ServiceDependencies extends NodeDependencies {
  readonly control: GatewayControl;
  readonly isForPeers: boolean;
  readonly send: (message: ChannelReply) => void;
  /** Returns the daemon's socket of a connection, or undefined once the connection has closed. */
  readonly socketOf: (connection: string) => Socket | undefined;
  readonly onCalls: (path: CallPath, count: number) => void;
}

const WOULD_WAIT = new Error('the credential has not replicated yet');

export class GatewayService {
  readonly #deps: ServiceDependencies;
  readonly #lender: Lender;
  readonly #placements: Placements;
  readonly #streams = new Map<number, RemoteClient>();
  /** The keys that the gateway has claimed from the retry guard. */
  readonly #claims = new Set<string>();
  #isClosed = false;

  constructor(dependencies: ServiceDependencies) {
    const { send, control, invocations, gatewayCalls, isForPeers, onCalls } = dependencies;
    this.#deps = dependencies;
    this.#lender = new Lender({
      ...dependencies,
      // The entry node holds the connections of calls from other nodes.
      shares: isForPeers ? { takeSpare: () => () => {} } : control.shares,
      gatewayCalls: isForPeers ? gatewayCalls.forPeers : gatewayCalls,
      send: (message) => send({ type: 'loan', message }),
      onCalls: (count) => onCalls(isForPeers ? 'received' : 'borrowed', count),
    });
    this.#placements = new Placements({
      invocations,
      gatewayCalls,
      shares: control.shares,
      onCalls: (count) => onCalls('sent', count),
    });
  }

  get loans(): number {
    return this.#lender.count;
  }

  receive(message: ChannelMessage): void {
    if (message.type === 'loan') this.#lender.receive(message.message);
    else if (message.type === 'stream') this.#streams.get(message.part.id)?.receive(message.part);
    else if (message.type !== 'settle') void this.#reply(message);
    else if (this.#claims.delete(message.key)) this.#deps.control.retries.settle(message.key, message.end);
  }

  /** Call this once the gateway's process has ended. Its calls in progress may have started. */
  close(): void {
    this.#isClosed = true;
    this.#lender.close();
    this.#placements.close();
    for (const [id, stream] of this.#streams) stream.receive({ id, type: 'cancel' });
    for (const key of this.#claims)
      this.#deps.control.retries.settle(key, { type: 'abandoned', response: null });
    this.#claims.clear();
  }

  async #reply(asked: Query): Promise<void> {
    const { send, logger } = this.#deps;
    try {
      send({ type: 'reply', id: asked.id, value: await this.#answer(asked) });
    } catch (error) {
      if (!(error instanceof ApiError))
        logger.error({ err: error, query: asked.type }, "a gateway's query failed");
      const { code, message, headers } = error instanceof ApiError ? error : INTERNAL_ERROR;
      send({ type: 'refusal', id: asked.id, error: { code, message, headers } });
    }
  }

  #answer({ type, query }: Query): unknown {
    const { control, invocations, mesh, featureLevel, socketOf, onCalls } = this.#deps;
    switch (type) {
      case 'lease':
        return {
          validMs: Math.min(LEASE_MS, invocations.lease.remainingMs('calls')),
          featureLevel: featureLevel(),
        };
      case 'credential':
        return this.#authenticate(query);
      case 'localUser': {
        const socket = socketOf(query.connection);
        return socket === undefined ? null : control.authenticator.vouchFor({ member: null, socket });
      }
      case 'lookUp':
        return Reflect.apply(control.lookUp, undefined, [query.name, ...query.words]);
      case 'credits':
        return control.rates.reserve(query.counter, query.wanted);
      case 'claim':
        return this.#claim(query);
      case 'forward':
        return this.#forward(query);
      case 'placement':
        return this.#placements.review(query);
      case 'linkPass':
        return obtainPass(mesh, query.node, query.kind);
      case 'hosted':
        return this.#deps.gatewayCalls.describeHosted(query.taskId);
      case 'serve':
        onCalls('received', 1);
        return this.#execute(query, (call) => invocations.serve(query.taskId, call));
    }
  }

  async #authenticate(query: Queries['credential']['query']): Promise<Queries['credential']['reply']> {
    const { control, invocations, expiryOf, clock } = this.#deps;
    const mayWait = (): Promise<void> => (query.mayWait ? Promise.resolve() : Promise.reject(WOULD_WAIT));
    const known = await control.authenticator[query.kind](query.credential, mayWait).catch(
      (error: unknown) => {
        if (error === WOULD_WAIT) return fail('UNDECIDED' as const);
        throw error;
      },
    );
    if (!known.ok) return { known, validMs: 0 };
    const { tokenId } = 'principal' in known.value ? known.value.principal : known.value;
    const expiresInMs = ((tokenId && expiryOf(tokenId)) || Number.POSITIVE_INFINITY) - clock.nowMs();
    return { known, validMs: Math.min(expiresInMs, invocations.lease.remainingMs('tokens')) };
  }

  async #claim(attempt: Queries['claim']['query']): Promise<Queries['claim']['reply']> {
    const { retries } = this.#deps.control;
    const earlier = await retries.claim(attempt);
    if (earlier === null && this.#isClosed) retries.settle(attempt.key, { type: 'not-started' });
    else if (earlier === null) this.#claims.add(attempt.key);
    return earlier;
  }

  /** Uses the version that the gateway drew. A second draw would favour the version that has no borrowed process. */
  async #forward(forward: Forward): Promise<Answer<ExecutedCall>> {
    const { control, invocations, socketOf, onCalls } = this.#deps;
    const { connection, taskId, tenant } = forward;
    const task = invocations.resolveId(taskId, tenant);
    if (!task.ok) return task;
    onCalls('forwarded', 1);
    const release = control.takeShare(task.value, forward, true);
    const isAbandoned = (): boolean => socketOf(connection)?.destroyed !== false;
    return this.#execute(forward, (call) => invocations.invoke(task.value, call, isAbandoned)).finally(
      release,
    );
  }

  async #execute<Result>(passed: PassedCall, run: (call: Call) => Promise<Result>): Promise<Result> {
    if (passed.stream === null) return run(passed.call);
    const [{ send, clock }, { id, request }] = [this.#deps, passed.stream];
    const stream = new RemoteClient(id, request, (part) => {
      if (part.type === 'head') stream.beganAtMs = clock.monotonicMs();
      send({ type: 'stream', part });
    });
    this.#streams.set(id, stream);
    return run({ ...passed.call, stream }).finally(() => this.#streams.delete(id));
  }
}
