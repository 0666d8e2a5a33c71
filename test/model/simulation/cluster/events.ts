/**
 * Submits asynchronous events during random faults, while their functions are deployed, moved and deleted, and their
 * failed events are replayed. Every accepted event must end in a success or in the list of failed events. If its
 * function is never deleted, each of its runs must also reach a destination.
 */
import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import type { QueueSending, Sent } from '../../../../node/calls/sources/types.ts';
import { encodeCommand } from '../../../../node/cluster/state/commands.ts';
import { deleteFunction } from '../../../../node/master/functions/delete-function.ts';
import type { Master } from '../../../../node/master/master.ts';
import { replayKeyOf } from '../../../../node/master/runs/event-spec.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../support/builders/entities.ts';
import { handlerTask } from '../../../support/builders/handler-task.ts';
import { Violation } from '../checker.ts';
import type { Prng } from '../prng.ts';
import type { WholeNode } from './node.ts';
import { FAILING } from './programs.ts';

/** This function always has a version. */
const LASTING = 'mail';
const PASSING = 'draft';
const QUEUE = 'https://sqs.test/1/outcomes';
const RETRY = { times: 2, backoffMs: 1000, exits: null, timeouts: true };
/** The queue has to drain after the faults end. */
const MAX_BACKLOG = 60;

export class Events {
  readonly #random: Prng;
  readonly #nodes: () => readonly WholeNode[];
  /** The text of each event, by run id. */
  readonly #accepted = new Map<string, string>();
  /** The text of the event that the queue has got, by run id. */
  readonly #delivered = new Map<string, string>();
  #serial = 0;

  constructor(random: Prng, nodes: () => readonly WholeNode[]) {
    this.#random = random;
    this.#nodes = nodes;
  }

  start(clock: Clock): Cancel {
    return clock.every(50, () => {
      for (const node of this.#nodes()) {
        const { master } = node;
        if (master === null || node.clock.isPaused) continue;
        const name = this.#random.pick([LASTING, LASTING, PASSING]);
        if (this.#random.chance(0.3)) void this.#change(name, node, master);
        if (node.stateStore.queueLength < MAX_BACKLOG) void this.#submit(name, node, master);
      }
    });
  }

  readonly sendToQueue = async ({ message: { body, attributes } }: QueueSending): Promise<Sent> => {
    if (this.#random.chance(0.1)) return fail({ message: 'the queue is down', isFinal: false });
    const { requestContext, requestPayload } = JSON.parse(body);
    if (requestContext) this.#delivered.set(requestContext.requestId, JSON.stringify(requestPayload));
    else this.#delivered.set(String(attributes.RequestID), body);
    return succeed(undefined);
  };

  /**
   * Returns the number of runs in each final state, and of replays.
   * @throws Violation if an invariant was broken
   */
  judge({ stateStore }: WholeNode): Record<string, number> {
    const counts: Record<string, number> = {};
    // The loop also visits the replays that it adds.
    const events = new Map(this.#accepted);
    for (const [id, event] of events) {
      const run = stateStore.run(id);
      const replay = stateStore.runWithKey(replayKeyOf(id));
      const isListed = run?.isFailedEvent && run.spec.parameters === event;
      if (run === undefined || !(run.state === 'succeeded' || isListed || replay))
        throw new Violation('an accepted event ends somewhere', `${id} is ${run?.state}: ${run?.error}`);
      if (run.spec.functionName === LASTING && this.#delivered.get(id) !== event)
        throw new Violation('an outcome reaches its destination', `${id} is ${run.state}`);
      if (replay) events.set(replay.spec.id, event);
      counts[run.state] = (counts[run.state] ?? 0) + 1;
    }
    return { ...counts, replays: events.size - this.#accepted.size };
  }

  async #submit(name: string, { stateStore }: WholeNode, master: Master): Promise<void> {
    const random = this.#random;
    const oldest = stateStore.versionsOf(name, DEFAULT_TENANT)[0]?.version;
    const parameters = JSON.stringify({ input_size: random.pick([1, FAILING]), id: `e${++this.#serial}` });
    const answer = await master.runs.submit({
      functionName: random.pick([name, `${name}@live`, `${name}@${oldest}`]),
      parameters,
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: null,
      asyncEvent: {},
      ...(random.chance(0.5) && { retry: RETRY }),
    });
    if (answer.ok) this.#accepted.set(answer.value.spec.id, parameters);
  }

  async #change(name: string, { stateStore, consensus, clock }: WholeNode, master: Master): Promise<unknown> {
    const random = this.#random;
    const wanted = { tenant: DEFAULT_TENANT, name };
    const versions = stateStore.versionsOf(name, DEFAULT_TENANT);
    const serial = ++this.#serial;
    if (versions.length < 2 || random.chance(0.2)) {
      // With an idle timeout of 0, `SimulatedPrograms` executes the runs.
      const base = handlerTask(name, { idleTimeoutMs: 0 });
      const settings = {
        ...base.settings,
        onSuccess: QUEUE,
        deadLetterQueue: QUEUE,
        eventMaxAgeSeconds: random.pick([2, 600]),
      };
      return consensus.propose(
        encodeCommand({ type: 'task-create', task: { ...base, id: `${name}-${serial}`, settings } }),
      );
    }
    const alias = aliasOf(name, random.pick(versions).id, { revision: `r${serial}` });
    const replaces = stateStore.aliases.get(alias)?.revision ?? null;
    const move = () => consensus.propose(encodeCommand({ type: 'alias-put', alias, replaces }));
    return random.pick<() => Promise<unknown>>([
      move,
      move,
      () => master.deleteTask(random.pick(versions.slice(0, -1)).id, random.chance(0.8)),
      () =>
        name === PASSING
          ? deleteFunction(wanted, stateStore, master)
          : master.aliases.delete({ tenant: DEFAULT_TENANT, functionName: name, name: alias.name }),
      () => master.asyncEvents.failed.handleAll(wanted, clock.nowMs() - 3000, { type: 'replay' }),
    ])();
  }
}
