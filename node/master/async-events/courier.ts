/** Takes one finished run to one destination. The destination and its credentials are the function's current ones. */

import {
  DESTINATION_KEYS,
  MAX_HOPS,
  type Outlet,
  parseDestination,
} from '../../../protocols/schema/async-event.ts';
import { callerOf, MAX_CHAIN } from '../../../protocols/schema/callers.ts';
import { CREDENTIALS } from '../../../protocols/schema/event-source.ts';
import { queueAt } from '../../../protocols/schema/event-source-fields.ts';
import { ENDPOINT_VARIABLES } from '../../../protocols/schema/event-source-mapping.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { QueueMessage, QueueSending, Sent } from '../../calls/sources/types.ts';
import { eventSettingsOf, taskOfOutlet } from '../../cluster/state/event-settings.ts';
import { useOfQueue } from '../../cluster/state/outside-uses.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { maskedError } from '../access/run-secrets.ts';
import type { SecretService } from '../access/secret-service.ts';
import { reportedVersionOf } from '../runs/event-spec.ts';
import { type EventStore, MAX_RECORD_BYTES } from '../runs/event-store.ts';
import { resolveTenantKey } from '../runs/idempotency-keys.ts';
import type { RunService } from '../runs/run-service.ts';
import { variablesOf } from '../sources/credentials.ts';
import { deadLetterOf, messageOfJson, type Outcome, recordOf } from './records.ts';

export interface CourierDependencies {
  readonly stateStore: Pick<
    StateStore,
    'task' | 'taskNamed' | 'versionsOf' | 'lambdaResources' | 'tenants' | 'secretStores'
  >;
  readonly history: Pick<RunHistory, 'run' | 'withKeys'>;
  readonly events: Pick<EventStore, 'read' | 'readBlob'>;
  readonly runs: Pick<RunService, 'submit'>;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly sendToQueue: (sending: QueueSending) => Promise<Sent>;
}

const giveUp = (message: string): Sent => fail({ message, isFinal: true });
const tryLater = ({ message }: { readonly message: string }): Sent => fail({ message, isFinal: false });
const TOO_LARGE = `the record has more than ${MAX_RECORD_BYTES} bytes`;

export class Courier {
  readonly #deps: CourierDependencies;

  constructor(dependencies: CourierDependencies) {
    this.#deps = dependencies;
  }

  async deliver(outlet: Outlet, runId: string): Promise<Sent> {
    const { stateStore, history } = this.#deps;
    const { qualifier, kind } = outlet;
    const run = await history.run(runId);
    if (run === undefined) return giveUp('the run has expired');
    const task = taskOfOutlet(stateStore, outlet);
    const destination = task && eventSettingsOf(stateStore.lambdaResources, task, qualifier)[kind];
    if (task === undefined || destination === undefined)
      return giveUp(`the function has no ${DESTINATION_KEYS[kind]} any more`);
    const target = parseDestination(destination, kind);
    if (!target.ok) return giveUp(target.error);
    const value = run.result?.value;
    if (value && 'size' in value && value.size > MAX_RECORD_BYTES) return giveUp(TOO_LARGE);
    const outcome = await this.#read(run);
    if (!outcome.ok) return tryLater(outcome.error);
    if (target.value.type === 'function') return this.#call(target.value.reference, outlet, outcome.value);
    const message =
      kind === 'deadLetterQueue' ? deadLetterOf(outcome.value) : messageOfJson(recordOf(outcome.value));
    return this.#send(target.value.address, task, message);
  }

  async #read(run: Run): Promise<Answer<Outcome>> {
    const { events, stateStore } = this.#deps;
    const event = await events.read(run.spec);
    if (!event.ok) return event;
    const stored = run.result?.value;
    const value =
      stored && 'sha256' in stored ? await events.readBlob(stored) : succeed(stored?.json ?? null);
    if (!value.ok) return value;
    const { taskId, qualifier, asyncEvent } = run.spec;
    const task = stateStore.task(taskId);
    const version = asyncEvent?.executedVersion ?? (task && reportedVersionOf(task, qualifier, stateStore));
    const mask: Outcome['mask'] = (error) => maskedError(error, run, this.#deps);
    return succeed({ run, event: event.value, value: value.value, version, mask });
  }

  /** The idempotency key makes a delivery that a new master repeats create no second run. */
  async #call(
    functionName: string,
    { tenant, kind, functionName: source }: Outlet,
    outcome: Outcome,
  ): Promise<Sent> {
    const { history, runs } = this.#deps;
    const { id, asyncEvent, traceparent, callers } = outcome.run.spec;
    const hops = (asyncEvent?.hops ?? 0) + 1;
    if (hops > MAX_HOPS)
      return giveUp(`the event has passed ${MAX_HOPS} destinations, so they may form a loop`);
    if (callers?.length === MAX_CHAIN)
      return giveUp(`the event has passed ${MAX_CHAIN} functions, so they may form a loop`);
    const parameters = recordOf(outcome);
    if (Buffer.byteLength(parameters) > MAX_RECORD_BYTES) return giveUp(TOO_LARGE);
    const idempotencyKey = `→ ${id} ${kind}`;
    const earlier = await resolveTenantKey(history, idempotencyKey, tenant);
    if (!earlier.ok) return tryLater(earlier.error);
    if (earlier.value.run) return succeed(undefined);
    const submitted = await runs.submit({
      tenant,
      functionName,
      parameters,
      idempotencyKey,
      secrets: [],
      maxSlowdown: null,
      asyncEvent: { defaultRetries: 2, hops },
      ...(traceparent !== undefined && { traceparent }),
      // A loop can consist of calls and destinations.
      ...(callers && { callers: [...callers, callerOf({ tenant, name: source })] }),
    });
    if (submitted.ok) return succeed(undefined);
    const { code, message, retryAfterSeconds } = submitted.error;
    if (code === 'TOO_LARGE' && retryAfterSeconds === undefined)
      return giveUp(`the record is too large for ${functionName}`);
    return code === 'BAD_REQUEST' ? giveUp(message) : tryLater(submitted.error);
  }

  async #send(address: string, task: Task, message: QueueMessage): Promise<Sent> {
    const variables = variablesOf(task, [...CREDENTIALS.sqs, ...ENDPOINT_VARIABLES], this.#deps);
    if (variables === null) return tryLater({ message: "the master cannot unseal the function's variables" });
    const use = useOfQueue(task, address);
    return this.#deps.sendToQueue({
      use,
      queue: queueAt(address, variables),
      credentials: variables,
      message,
    });
  }
}
