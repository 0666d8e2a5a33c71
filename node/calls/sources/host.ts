/** The consumers of one node. It runs in the event source thread, and talks to the daemon only by messages. */
import { isDeepStrictEqual } from 'node:util';
import type { ConsumerReport } from '../../../protocols/schema/event-source.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { reasonOf } from '../../base/net/broker.ts';
import { Consumer } from './consumer.ts';
import type { CallOutcome, Source, SourceContext } from './types.ts';

/** A change to any of this restarts the consumer. */
export type SourceAccess = Pick<SourceContext, 'settings' | 'credentials' | 'createdAtMs'>;

export interface Assignment {
  readonly id: string;
  readonly access: SourceAccess;
  readonly concurrency: number;
  readonly obstacle: string | null;
}

export type ToHost =
  /** Every other consumer stops. The reply is `reports`. */
  | { readonly type: 'assign'; readonly assignments: readonly Assignment[] }
  | { readonly type: 'check'; readonly request: number; readonly access: SourceAccess }
  | { readonly type: 'result'; readonly request: number; readonly outcome: CallOutcome };

export type FromHost =
  | { readonly type: 'reports'; readonly reports: readonly ConsumerReport[] }
  | { readonly type: 'checked'; readonly request: number; readonly error: string | null }
  | { readonly type: 'call'; readonly request: number; readonly id: string; readonly event: Uint8Array };

export interface HostDependencies {
  readonly connect: (context: SourceContext) => Promise<Source>;
  readonly send: (message: FromHost) => void;
  readonly clock: Clock;
  readonly random: Random;
}

interface Hosted {
  readonly consumer: Consumer;
  readonly access: SourceAccess;
  hasEnded: boolean;
}

export class SourceHost {
  readonly #deps: HostDependencies;
  readonly #hosted = new Map<string, Hosted>();
  readonly #calls = new Map<number, (outcome: CallOutcome) => void>();
  #requests = 0;

  constructor(dependencies: HostDependencies) {
    this.#deps = dependencies;
  }

  receive(message: ToHost): void {
    if (message.type === 'assign') this.#assign(message.assignments);
    else if (message.type === 'check') void this.#check(message.request, message.access);
    else {
      this.#calls.get(message.request)?.(message.outcome);
      this.#calls.delete(message.request);
    }
  }

  /** A consumer's successor starts only after it has ended, and its last counts have been reported. */
  #assign(assignments: readonly Assignment[]): void {
    for (const assignment of assignments) if (!this.#hosted.has(assignment.id)) this.#start(assignment);
    const reports = [...this.#hosted].map(([id, { consumer, access, hasEnded }]) => {
      const wanted = assignments.find((each) => each.id === id);
      if (wanted === undefined || !isDeepStrictEqual(wanted.access, access)) consumer.stop();
      else [consumer.window.limit, consumer.obstacle] = [wanted.concurrency, wanted.obstacle];
      if (hasEnded) this.#hosted.delete(id);
      return { id, ...consumer.report() };
    });
    this.#deps.send({ type: 'reports', reports });
  }

  #start({ id, access, concurrency }: Assignment): void {
    const { connect, send, clock, random } = this.#deps;
    const consumer = new Consumer(access.settings, concurrency, {
      ...{ clock, random, connect: (onProblem) => connect({ ...access, onProblem, clock }) },
      call: (event) =>
        new Promise((resolve) => {
          this.#calls.set(++this.#requests, resolve);
          send({ type: 'call', request: this.#requests, id, event: new TextEncoder().encode(event) });
        }),
    });
    const hosted = { consumer, access, hasEnded: false };
    this.#hosted.set(id, hosted);
    void consumer.run().then(() => {
      hosted.hasEnded = true;
    });
  }

  async #check(request: number, access: SourceAccess): Promise<void> {
    const { connect, send, clock } = this.#deps;
    let [source, error]: [Source | null, string | null] = [null, null];
    try {
      source = await connect({ ...access, onProblem: () => undefined, clock });
      await source.check();
    } catch (cause) {
      error = reasonOf(cause);
    }
    send({ type: 'checked', request, error });
    await source?.close();
  }
}
