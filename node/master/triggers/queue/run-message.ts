/** Turns one message into a run, and the finished run into a reply. Each step is safe to repeat. */
import { isUtf8 } from 'node:buffer';
import { readJson } from '../../../../protocols/input/text.ts';
import { MAX_PARAMETERS_BYTES } from '../../../../protocols/schema/fields.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { isTerminal, type Output, type Run } from '../../../../protocols/schema/run.ts';
import { readTraceParent } from '../../../../protocols/schema/trace.ts';
import type { Trigger } from '../../../../protocols/schema/trigger.ts';
import type { Message } from '../../../base/net/broker.ts';
import type { RunService } from '../../runs/run-service.ts';
import { runKey } from './message-keys.ts';

export interface MessageDependencies {
  readonly runs: Pick<RunService, 'submit'>;
  readonly watch: { finished(runId: string, signal: AbortSignal): Promise<Answer<Run>> };
  /** Reads a run's output. Returns null if no reachable node has the output. */
  readonly readOutput: (output: Output) => Promise<Uint8Array | null>;
}

export interface MessageResult {
  /** The reply as JSON text; null if no reply is to be sent. */
  readonly reply: string | null;
  /** Why the message is to be dead-lettered. */
  readonly failure: string | null;
}

/**
 * The refusals that mean that the message is invalid. Any other refusal, such as a full queue or a missing function,
 * is not the message's fault.
 */
const INVALID: ReadonlySet<ApiFailure['code']> = new Set([
  'BAD_REQUEST',
  'TOO_LARGE',
  'UNPROCESSABLE',
  'CONFLICT',
]);

interface Received {
  readonly message: Message;
  /** The message's id, or a random id if the message has none. */
  readonly id: string;
  readonly trigger: Trigger;
  readonly atMs: number;
}

/** Returns the message's run, or the result for an invalid message. A failure is temporary: the caller tries again. */
export async function startRun(
  { message, id, trigger, atMs }: Received,
  { runs }: Pick<MessageDependencies, 'runs'>,
): Promise<Answer<Run | MessageResult>> {
  // Reject binary ids and reply addresses, because they arrive with replacement characters. Two ids could then look
  // equal, and a reply would go to the wrong place.
  if ([message.id, message.replyTo, message.correlationId].some((text) => text?.includes('\ufffd')))
    return succeed({ reply: null, failure: 'message_id, reply_to and correlation_id must be UTF-8 text' });
  const event = eventOf(message.body);
  if (!event.ok) return succeed(rejection(message, event.error));
  const { tenant, functionName, maxSlowdown, timeLimitMs, options } = trigger.settings;
  const traceparent = readTraceParent(message.traceparent);
  for (let repeat = 0; ; repeat++) {
    const submitted = await runs.submit({
      ...options,
      tenant,
      functionName,
      maxSlowdown,
      timeLimitMs,
      ...(traceparent !== null && { traceparent }),
      parameters: event.value,
      secrets: [],
      idempotencyKey: runKey(trigger.id, id, message, repeat),
    });
    // RabbitMQ 4 resets a message's failure count whenever a client republishes a dead letter. The idempotency key may
    // therefore belong to the run of an earlier republication, and the message's body may have been corrected since
    // that run.
    const isSpent = submitted.ok
      ? hadFailed(submitted.value, atMs)
      : submitted.error.code === 'CONFLICT' && repeat === 0;
    if (message.failures > 0 && isSpent) continue;
    if (submitted.ok || !INVALID.has(submitted.error.code)) return submitted;
    return succeed(rejection(message, submitted.error));
  }
}

const hadFailed = (run: Run, atMs: number): boolean =>
  isTerminal(run) && run.state !== 'succeeded' && run.spec.createdAtMs < atMs;

/** Waits for the run to finish. A failure is temporary: the caller tries again. */
export async function resultOf(
  message: Message,
  run: Run,
  { watch, readOutput }: Pick<MessageDependencies, 'watch' | 'readOutput'>,
  signal: AbortSignal,
): Promise<Answer<MessageResult>> {
  const finished = isTerminal(run) ? succeed(run) : await watch.finished(run.spec.id, signal);
  if (!finished.ok) return finished;
  const { spec, state, error } = finished.value;
  const failure =
    state === 'succeeded' ? null : `run ${spec.id} ${state}${error === null ? '' : `: ${error}`}`;
  if (message.replyTo === null) return succeed({ reply: null, failure });
  const reply = await replyOf(finished.value, readOutput);
  return reply === null
    ? fail({ code: 'UNAVAILABLE', message: `no reachable node has the result of run ${spec.id}` })
    : succeed({ reply, failure });
}

function eventOf(body: Uint8Array): Answer<string | null> {
  if (body.length === 0) return succeed(null);
  if (body.length > MAX_PARAMETERS_BYTES)
    return fail({
      code: 'TOO_LARGE',
      message: `the message has ${body.length} bytes, but the limit is ${MAX_PARAMETERS_BYTES}; send a reference to the data instead`,
    });
  const json = readJson(body);
  return json.ok
    ? succeed(json.value.text)
    : fail({ code: 'BAD_REQUEST', message: `the message body ${json.error}` });
}

function rejection({ replyTo }: Message, { code, message }: ApiFailure): MessageResult {
  const error =
    code === 'CONFLICT'
      ? 'the message_id was already used with a different body; give each message its own id'
      : message;
  const reply = JSON.stringify({ run_id: null, state: 'rejected', code, error });
  return { reply: replyTo === null ? null : reply, failure: error };
}

const KILLED_STATUS = 137;

/** Builds the reply for a finished run. Returns null if the run's output cannot be read at the moment. */
async function replyOf(
  { spec, state, error, result }: Run,
  read: MessageDependencies['readOutput'],
): Promise<string | null> {
  const head = { run_id: spec.id, state, error, exit_status: result?.exitStatus ?? null };
  // A handler that was killed at a limit has no stack trace, so its reply has its output.
  if (result === null || (result.exception && result.exitStatus !== KILLED_STATUS))
    return JSON.stringify({ ...head, exception: result?.exception });
  const { value, stdout } = result;
  // The value is embedded as text, because parsing it would round large integers.
  const withValue = (json: string): string => `${JSON.stringify(head).slice(0, -1)},"value":${json}}`;
  if (value && 'json' in value) return withValue(value.json);
  const stored = await read(value ? { ...value, kind: 'blob', truncated: false } : stdout);
  if (stored === null) return null;
  const bytes = Buffer.from(stored);
  if (value) return withValue(bytes.toString());
  return JSON.stringify({
    ...head,
    ...(isUtf8(bytes) ? { stdout: bytes.toString() } : { stdout_base64: bytes.toString('base64') }),
    stdout_truncated: stdout.truncated,
  });
}
