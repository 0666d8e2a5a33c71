/** Serves the calls of this node's event sources. They take the path of a client's call from its admission on. */

import type { Duplex } from 'node:stream';
import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import { notStarted } from '../../../../protocols/schema/invocation.ts';
import type { Clock, Random } from '../../../base/lib/ports.ts';
import { pacedDuplex } from '../../../base/net/paced-duplex.ts';
import { payerOf } from '../../entries/control.ts';
import { drawVersion } from '../../routing/resolver.ts';
import { serveLink } from '../call-links.ts';
import type { Purpose } from '../messages.ts';
import type { Accounts } from './accounts.ts';
import type { AnswerCache } from './answer-cache.ts';
import type { DaemonChannel } from './daemon-channel.ts';
import type { Dispatcher } from './dispatcher.ts';
import { remoteLookUp } from './remote-control.ts';

interface Dependencies {
  readonly channel: Pick<DaemonChannel, 'ask'>;
  readonly answers: Pick<AnswerCache, 'get' | 'confirm'>;
  readonly accounts: Pick<Accounts, 'of' | 'other' | 'newPace'>;
  readonly dispatcher: Pick<Dispatcher, 'invoke'>;
  readonly clock: Pick<Clock, 'soon'>;
  readonly random: Pick<Random, 'next'>;
}

export class SourceCalls {
  /** The number of calls in progress. */
  calls = 0;
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Serves one link until it closes. Never rejects. */
  serve(socket: Duplex, { tenant, reference }: Extract<Purpose, { type: 'source' }>): Promise<void> {
    const { accounts, clock } = this.#deps;
    const pace = accounts.newPace(accounts.of({ tenant, hasTarget: false }));
    const onCall = (_taskId: string, call: Call): Promise<CallResult> => {
      this.calls += 1;
      return this.#invoke(reference, tenant, call, socket).finally(() => this.calls--);
    };
    return serveLink(pacedDuplex(socket, pace), 'buffered', { onCall, clock });
  }

  async #invoke(reference: string, tenant: string, call: Call, socket: Duplex): Promise<CallResult> {
    const { answers, accounts, dispatcher, random } = this.#deps;
    await answers.confirm();
    const found = await remoteLookUp(this.#deps)('function', reference, tenant);
    if (!found.ok) return notStarted(found.error.message);
    const task = drawVersion(found.value, random);
    const pace = accounts.newPace(accounts.of(payerOf(task)));
    const answer = await dispatcher.invoke(task, call, {
      task: null,
      pace,
      isClosed: socket.destroyed,
      onClose: () => undefined,
    });
    return answer.ok ? answer.value : notStarted(answer.error.message);
  }
}
