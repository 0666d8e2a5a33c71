/** Serves the calls that gateways of other nodes send to this gateway: on borrowed processes, or through the daemon. */
import type { Socket } from 'node:net';
import { secureInbound } from '../../../../protocols/call-link/index.ts';
import { streamOf } from '../../../../protocols/call-link/socket-stream.ts';
import { serveInvocations } from '../../../../protocols/invoke/handler.ts';
import {
  type Call,
  type CallResult,
  type HostLoad,
  NO_INSTANCE,
  notStarted,
} from '../../../../protocols/schema/invocation.ts';
import { serveStreams } from '../../../../protocols/stream/handler.ts';
import { ByteBudget } from '../../../../protocols/wire/budget.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { type Tracing, tracedCall } from '../../../base/tracing/tracing.ts';
import { PROBE_TASK } from '../../routing/node-links.ts';
import type { AnswerCache } from '../child/answer-cache.ts';
import type { DaemonChannel } from '../child/daemon-channel.ts';
import type { Borrower } from '../loans/borrower.ts';
import type { IssuedPass } from './link-passes.ts';

/** The refusal after which the calling side closes the link. The host would lose the calls that are on their way. */
export const LINK_CLOSING = 'the gateway of its node is stopping';
export const LINK_KEEP_ALIVE_MS = 5000;
const UNFINISHED_BYTES = 64 * 1024 ** 2;
/** How long the daemon's figures of a function are attached to results. */
const HOSTED_MS = 100;

/** What the daemon adds to the result of each call that it serves. */
export interface Hosted {
  readonly name: string;
  readonly load: HostLoad;
}

interface Dependencies {
  readonly channel: Pick<DaemonChannel, 'ask' | 'serve'>;
  readonly borrower: Pick<Borrower, 'invoke'>;
  readonly answers: Pick<AnswerCache, 'get'>;
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
}

export class PeerHost {
  isDraining = false;
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Serves one link until it closes. Never rejects. */
  async serve(socket: Socket, { kind, key }: IssuedPass): Promise<void> {
    const secure = await secureInbound(socket.setKeepAlive(true, LINK_KEEP_ALIVE_MS), key);
    if (secure === null) return;
    await (kind === 'buffered' ? serveInvocations : serveStreams)(streamOf(secure), {
      soon: (task) => this.#deps.clock.soon(task),
      budget: new ByteBudget(UNFINISHED_BYTES),
      onCall: (taskId, call) => this.#execute(taskId, call),
    }).catch(() => secure.destroy());
  }

  async #execute(taskId: string, call: Call): Promise<CallResult> {
    const { channel, borrower, answers } = this.#deps;
    if (this.isDraining) return notStarted(LINK_CLOSING);
    // The daemon must answer too, because calls need it.
    if (taskId === PROBE_TASK) return channel.ask('lease', null).then(() => NO_INSTANCE);
    const hosted = await answers.get(
      `hosted ${taskId}`,
      () => channel.ask('hosted', { taskId }),
      () => HOSTED_MS,
    );
    const result =
      hosted &&
      (await tracedCall(this.#deps, hosted.name, call, (child) => borrower.invoke({ id: taskId }, child)));
    return hosted && result ? { ...result, load: hosted.load } : channel.serve(taskId, call);
  }
}
