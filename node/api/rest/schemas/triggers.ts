/** Queue triggers as JSON. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import {
  DEFAULT_PREFETCH,
  MAX_QUEUE_NAME_BYTES,
  TriggerSettings,
} from '../../../../protocols/schema/trigger.ts';
import type { Credentials } from '../../../base/net/broker.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import type { TriggerRequest, TriggerView } from '../../../master/triggers/queue/service.ts';
import { jsonProperties, timestamp, toJson } from '../json.ts';
import { SubmitBody } from './execution.ts';
import { decimal, documented, integer, named, Timestamp, text, toMs } from './fields.ts';
import { RecurringOptionsJson, recurringOptionFields, toRecurringOptions } from './run-options.ts';

const { timeLimitMs: _limit, options: _options, ...fields } = TriggerSettings.properties;
const { max_slowdown, time_limit_seconds } = SubmitBody.properties;
const URL_FORM = 'amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST][?heartbeat=SECONDS]';
const common = { name: 'orders', function_name: 'process-order', queue: 'orders' };

export const TriggerBody = documented('TriggerRequest', {
  properties: {
    name: fields.name,
    function_name: fields.functionName,
    url: { ...fields.url, description: `${URL_FORM}. The credentials are sealed and never returned.` },
    queue: fields.queue,
    dead_letter_queue: Type.Optional(fields.deadLetterQueue),
    prefetch: Type.Optional({ ...fields.prefetch, default: DEFAULT_PREFETCH }),
    max_slowdown,
    time_limit_seconds,
    ...recurringOptionFields,
  },
  examples: [{ ...common, url: 'amqps://fsched:secret@broker.example.com' }],
});

export const TriggerParams = Type.Object({ name: fields.name });

const Status = Type.Object(
  {
    state: Type.Enum(['connecting', 'consuming', 'stalled', 'disconnected']),
    error: nullable(text('Why the trigger is stalled or disconnected.')),
    in_progress: integer('Messages received and not yet acknowledged.'),
    succeeded: Type.Integer(),
    dead_lettered: Type.Integer(),
    last_failure: nullable(text('The reason for the latest dead letter.')),
  },
  { description: 'Counts restart with each master. Null in a stale read from another node.' },
);

const TriggerObject = named('Trigger', {
  ...jsonProperties(fields),
  time_limit_seconds: nullable(decimal("Null: the function's limit.")),
  options: RecurringOptionsJson,
  created_at: Timestamp,
  created_by: Type.String(),
  status: nullable(Status),
});
type TriggerJson = Static<typeof TriggerObject>;

const example: TriggerJson = {
  ...common,
  tenant: 'default',
  url: 'amqps://broker.example.com',
  dead_letter_queue: 'orders.dead-letter',
  prefetch: DEFAULT_PREFETCH,
  max_slowdown: null,
  time_limit_seconds: null,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  status: {
    state: 'consuming',
    error: null,
    in_progress: 3,
    succeeded: 120,
    dead_lettered: 0,
    last_failure: null,
  },
};

export const TriggerAnswer = { ...TriggerObject, description: 'The trigger.', examples: [example] };
export const TriggerList = documented('TriggerList', {
  description: 'Triggers, oldest first.',
  properties: { triggers: Type.Array(TriggerObject) },
  examples: [{ triggers: [example] }],
});

export function presentTrigger({ trigger, status }: TriggerView): TriggerJson {
  const { timeLimitMs, ...settings } = trigger.settings;
  return {
    ...toJson(settings),
    time_limit_seconds: timeLimitMs === null ? null : timeLimitMs / 1000,
    created_at: timestamp(trigger.createdAtMs),
    created_by: trigger.createdBy,
    status: toJson(status),
  };
}

const invalid = (message: string): ApiError => new ApiError('BAD_REQUEST', message);

/** Separates a broker URL from its credentials. Errors never quote the URL, because the URL contains the password. */
function splitUrl(text: string): { readonly url: string; readonly credentials: Credentials } {
  const malformed = invalid(`"url" must be ${URL_FORM}, with special characters percent-encoded`);
  const url = URL.parse(text);
  if (url === null || !/^amqps?:$/.test(url.protocol) || url.hostname === '' || url.port === '0')
    throw malformed;
  // An "@" after the host means that the password contains an unencoded "/", which the URL parser took for the path.
  const rest = url.pathname + url.search + url.hash;
  if (/[@#]/.test(rest)) throw malformed;
  // Celery and other clients write the virtual host "/" without encoding it, so allow that one slash.
  if (url.pathname.includes('/', 2))
    throw invalid('the virtual host in "url" contains a "/"; write it as %2F');
  const unknown = [...url.searchParams.keys()].find((key) => key !== 'heartbeat');
  if (unknown !== undefined)
    throw invalid(
      `"url" has the unsupported parameter ${JSON.stringify(unknown.slice(0, 64))}; remove it, as only heartbeat is supported`,
    );
  if (!/^(\?heartbeat=\d{1,4})?$/.test(url.search))
    throw invalid('heartbeat in "url" must be one number of seconds, from 0 (off) to 9999');
  const login = url.username === '' && url.password === '' ? { username: 'guest', password: 'guest' } : url;
  try {
    const credentials = {
      username: decodeURIComponent(login.username),
      password: decodeURIComponent(login.password),
    };
    return { url: `${url.protocol}//${url.host}${rest}`, credentials };
  } catch {
    throw malformed;
  }
}

export function toTriggerRequest(
  body: Static<typeof TriggerBody>,
  tenant: string,
  createdBy: string,
): TriggerRequest {
  const {
    name,
    queue,
    dead_letter_queue: deadLetterQueue = `${queue}.dead-letter`,
    prefetch = DEFAULT_PREFETCH,
  } = body;
  if (deadLetterQueue === queue) throw invalid('"dead_letter_queue" must differ from "queue"');
  if ([queue, deadLetterQueue ?? ''].some((each) => Buffer.byteLength(each) > MAX_QUEUE_NAME_BYTES))
    throw invalid(
      `"queue" and "dead_letter_queue" (default: QUEUE.dead-letter) must be at most ${MAX_QUEUE_NAME_BYTES} bytes each`,
    );
  const { url, credentials } = splitUrl(body.url);
  const settings = {
    name,
    tenant,
    url,
    queue,
    deadLetterQueue,
    prefetch,
    functionName: body.function_name,
    maxSlowdown: body.max_slowdown ?? null,
    timeLimitMs: toMs(body.time_limit_seconds),
    ...toRecurringOptions(body),
  };
  return { settings, credentials, createdBy };
}
