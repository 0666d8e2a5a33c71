/**
 * Submits asynchronous events while their functions are deployed, moved and deleted, and their failed events are
 * replayed. Every accepted event must end in a success or in the list of failed events. If its function is never
 * deleted, each of its runs must also reach a destination.
 */
import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { replayKeyOf } from '../../../../node/master/runs/event-spec.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { type Caller, RAW } from '../caller.ts';
import type { SimulatedNode } from '../node.ts';
import { ECHO, FAILING } from './processes.ts';
import { check, type Stage } from './stage.ts';

/** This function always has a version. */
const LASTING = 'mail';
const PASSING = 'draft';
const QUEUE = 'https://sqs.us-east-1.amazonaws.com/123456789012/outcomes';
const RETRY = { retries: 2, backoff_seconds: 1 };
/** Without an idle timeout, each run is a program of its own. */
const SETTINGS = { idle_timeout_seconds: 0, verify: false, on_success: QUEUE, dead_letter_queue: QUEUE };
/** The queue has to drain after the faults end. */
const MAX_BACKLOG = 60;

export class Events {
  stop: Cancel = () => {};
  readonly #stage: Stage;
  /** The text of each event, by run id. */
  readonly #accepted = new Map<string, string>();
  #serial = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async start(): Promise<void> {
    const stage = this.#stage;
    const { random } = stage;
    const { sha256 } = await stage.first.api.ok('POST', '/files', ECHO, RAW);
    stage.world.outside.fault = () => (random.chance(0.1) ? 'the queue is down' : null);
    this.stop = stage.every(50, () => {
      for (const node of stage.masters) {
        const name = random.pick([LASTING, LASTING, PASSING]);
        if (random.chance(0.3)) stage.spawn(node.api.request(...this.#drawChange(name, node, sha256)));
        if (node.parts.stateStore.queueLength < MAX_BACKLOG) stage.spawn(this.#submit(name, node));
      }
    });
  }

  /** Returns the number of runs in each final state, and of replays. */
  judge({ parts: { stateStore } }: SimulatedNode): Record<string, number> {
    const delivered = new Map<unknown, string>();
    for (const { message } of this.#stage.world.outside.queued) {
      const { requestContext, requestPayload } = JSON.parse(message.body);
      if (requestContext) delivered.set(requestContext.requestId, JSON.stringify(requestPayload));
      else delivered.set(message.attributes.RequestID, message.body);
    }
    const counts: Record<string, number> = {};
    // The loop also visits the replays that it adds.
    const events = new Map(this.#accepted);
    for (const [id, event] of events) {
      const run = stateStore.run(id);
      const replay = stateStore.runWithKey(replayKeyOf(id));
      const isListed = run?.isFailedEvent && run.spec.parameters === event;
      const ending = `${id} is ${run?.state}: ${run?.error}`;
      check(
        run && (run.state === 'succeeded' || isListed || replay),
        'an accepted event ends somewhere',
        ending,
      );
      if (run.spec.functionName === LASTING)
        check(delivered.get(id) === event, 'an outcome reaches its destination', ending);
      if (replay) events.set(replay.spec.id, event);
      counts[run.state] = (counts[run.state] ?? 0) + 1;
    }
    return { ...counts, replays: events.size - this.#accepted.size };
  }

  async #submit(name: string, { api, parts }: SimulatedNode): Promise<void> {
    const { random } = this.#stage;
    const oldest = parts.stateStore.versionsOf(name, DEFAULT_TENANT)[0]?.version;
    const parameters = { id: ++this.#serial, kind: random.pick(['sound', FAILING]) };
    const function_name = random.pick([name, `${name}@live`, `${name}@${oldest}`]);
    const body = { function_name, parameters, ...(random.chance(0.5) && RETRY) };
    const { status, json } = await api.request('POST', '/submit', body);
    if (status === 202) this.#accepted.set(json.run_id, JSON.stringify(parameters));
  }

  #drawChange(name: string, { parts, clock }: SimulatedNode, sha256: string): Parameters<Caller['request']> {
    const { random } = this.#stage;
    const versions = parts.stateStore.versionsOf(name, DEFAULT_TENANT);
    if (versions.length < 2 || random.chance(0.2)) {
      // Another key makes another version.
      const environment = { AWS_ACCESS_KEY_ID: `key${++this.#serial}`, AWS_SECRET_ACCESS_KEY: 'secret' };
      const settings = { ...SETTINGS, environment, event_max_age_seconds: random.pick([2, 600]) };
      return ['POST', '/functions', { name, sha256, file_name: 'main.js', ...settings }];
    }
    const alias = `/functions/${name}/aliases/live`;
    const until = new Date(clock.nowMs() - 3000).toISOString();
    return random.pick<Parameters<Caller['request']>>([
      ['PUT', alias, { version: random.pick(versions).version }],
      ['PUT', alias, { version: random.pick(versions).version }],
      ['DELETE', `/tasks/${random.pick(versions.slice(0, -1)).id}?force=${random.chance(0.8)}`],
      ['DELETE', name === PASSING ? `/functions/${name}` : alias],
      ['POST', '/failed-events/replay', { function_name: name, until }],
    ]);
  }
}
