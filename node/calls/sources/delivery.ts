/** Delivers one batch: filters it, splits it into calls, and decides which messages have failed. */
import { isRecord, type Matcher } from '../../../protocols/schema/event-filter.ts';
import { MAX_EVENT_BYTES } from '../../../protocols/schema/invocation.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { CallOutcome, Failure, Message, Source } from './types.ts';

/** Leaves room for the event's own fields, which include a list of brokers. */
export const MAX_RECORD_BYTES = MAX_EVENT_BYTES - 16 * 1024;

export interface DeliveryOptions extends Pick<Source, 'maxPerCall' | 'eventOf'> {
  readonly filters: readonly Matcher[];
  readonly reportsFailures: boolean;
  readonly onProblem: (message: string) => void;
  /** Resolves with `not-started` only if the consumer is stopping, or has lost the batch. */
  readonly call: (event: string) => Promise<CallOutcome>;
}

export interface Delivered {
  readonly failure: Failure | null;
  readonly succeeded: number;
  readonly filtered: number;
}

export async function deliver(messages: readonly Message[], options: DeliveryOptions): Promise<Delivered> {
  const { filters, maxPerCall = Number.POSITIVE_INFINITY } = options;
  const failures = new Map<Message, Omit<Failure, 'ids'>>();
  /** The order keys of failed messages. Later messages with these keys are not delivered. */
  const stopped = new Set<string | null>();
  const reject = (message: Message, cause: string, blame: Failure['blame']): void => {
    failures.set(message, { cause, blame });
    if (message.orderKey !== null) stopped.add(message.orderKey);
  };
  let pending: Message[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    const sent = pending;
    [pending, bytes] = [[], 0];
    if (sent.length === 0) return;
    const outcome = await options.call(options.eventOf(sent));
    if (!options.reportsFailures && listsFailures(outcome)) options.onProblem(IGNORED_FAILURES);
    const failure = failureOf(outcome, sent, options.reportsFailures);
    for (const message of sent)
      if (failure?.ids.has(message.id)) reject(message, failure.cause, failure.blame);
  };
  const skipped = new Set<Message>();
  for (const message of messages) {
    if (!isWanted(message, filters)) {
      skipped.add(message);
      continue;
    }
    const size = Buffer.byteLength(message.json ?? '') + 1;
    const problem = message.problem ?? (size > MAX_RECORD_BYTES ? tooLarge(message, size) : null);
    if (problem !== null || bytes + size > MAX_RECORD_BYTES || pending.length >= maxPerCall) await flush();
    if (stopped.has(message.orderKey)) continue;
    if (problem !== null) reject(message, problem, 'message');
    else {
      pending.push(message);
      bytes += size;
    }
  }
  await flush();
  const ids = withFollowers(messages, (message) => failures.has(message));
  const first = messages.map((message) => failures.get(message)).find(Boolean);
  const filtered = [...skipped].filter(({ id }) => !ids.has(id)).length;
  const succeeded = messages.filter(({ id }) => !ids.has(id)).length - filtered;
  return { failure: first ? { ids, ...first } : null, succeeded, filtered };
}

const IGNORED_FAILURES =
  'the function returned batchItemFailures, but as on Lambda they count as successes without --report-batch-item-failures';

const listsFailures = (outcome: CallOutcome): boolean =>
  outcome.type === 'value' &&
  /^\{\s*"batchItemFailures":\s*\[\s*\{/.test(Buffer.from(outcome.value.subarray(0, 64)).toString());

function isWanted(message: Message, filters: readonly Matcher[]): boolean {
  if (message.json === null && message.problem === undefined) return false;
  const fields = filters.length === 0 ? null : message.fields();
  return fields === null || filters.some((matches) => matches(fields));
}

const tooLarge = ({ id }: Message, size: number): string =>
  `message ${id} takes ${size} bytes in an event, but the limit is ${MAX_RECORD_BYTES}; send a reference to the data instead`;

/** Returns the ids of the failed messages, and of all later messages with the same order keys. */
function withFollowers(messages: readonly Message[], hasFailed: (message: Message) => boolean): Set<string> {
  const ids = new Set<string>();
  const keys = new Set<string | null>();
  for (const message of messages) {
    if (!hasFailed(message) && !keys.has(message.orderKey)) continue;
    ids.add(message.id);
    if (message.orderKey !== null) keys.add(message.orderKey);
  }
  return ids;
}

function failureOf(outcome: CallOutcome, sent: readonly Message[], reportsFailures: boolean): Failure | null {
  const ids = new Set(sent.map(({ id }) => id));
  const blame = sent.length === 1 ? 'message' : 'call';
  if (outcome.type !== 'value')
    return { ids, cause: outcome.message, blame: outcome.type === 'error' ? blame : 'nobody' };
  const listed = reportsFailures ? readItemFailures(outcome.value, ids) : succeed([]);
  if (!listed.ok) return { ids, cause: `the whole batch failed, because ${listed.error}`, blame };
  const cause = `the function reported that message ${listed.value[0]} failed`;
  return listed.value.length === 0 ? null : { ids: new Set(listed.value), cause, blame: 'message' };
}

/** Reads `batchItemFailures` by Lambda's rules. */
function readItemFailures(value: Uint8Array, ids: ReadonlySet<string>): Outcome<readonly string[], string> {
  const response: unknown = JSON.parse(Buffer.from(value).toString()) ?? {};
  const items = isRecord(response) ? (response.batchItemFailures ?? []) : null;
  if (!Array.isArray(items)) return fail('the function did not return {"batchItemFailures": [...]} or null');
  const listed = items.map((item: unknown) => {
    const id = isRecord(item) ? item.itemIdentifier : null;
    return isRecord(id) ? `${id.partition}-${id.offset}` : id;
  });
  return listed.every((id): id is string => typeof id === 'string' && ids.has(id))
    ? succeed(listed)
    : fail('an item of batchItemFailures has no itemIdentifier from this batch');
}
