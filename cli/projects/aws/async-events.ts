/**
 * A function's settings for asynchronous events. A function deploys without them, so one that cannot be applied is
 * listed with the reason, and never refused.
 */
import {
  DESTINATION_KEYS,
  DESTINATION_KINDS,
  type DestinationKind,
  EventMaxAgeSeconds,
  EventRetries,
  parseDestination,
} from '../../../protocols/schema/async-event.ts';
import { expected, isValid } from '../../../protocols/schema/check.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { ProjectError } from '../reading/document.ts';
import { defined, type PlannedFunction, type ProjectPlan, referenceTo } from '../reading/plan.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { queueParameterOf } from './event-sources.ts';
import { EFFECTS, labelOf } from './lambda-parts.ts';

const CREDENTIALS = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'];
const SETTINGS = ['event_retries', 'event_max_age_seconds', ...Object.values(DESTINATION_KEYS)] as const;

/** `written` is listed if the destination is left out. `address` finds the ARN inside it. */
export interface WrittenDestination {
  readonly written: Section;
  readonly address: (written: Section) => Section;
}

export type AsyncKeys = { readonly retries?: Section; readonly maxAge?: Section } & {
  readonly [Kind in DestinationKind]?: WrittenDestination;
};

/** Returns NAME or NAME@ALIAS if the value names a function of the project. */
type FindFunction = (address: Section) => string | undefined;

export function withAsyncKeys(
  planned: PlannedFunction,
  keys: AsyncKeys,
  findFunction: FindFunction = () => undefined,
): PlannedFunction {
  const destinations = DESTINATION_KINDS.map((kind) => {
    const key = keys[kind];
    const read = key && (() => readDestination(key, kind, planned, findFunction));
    return [DESTINATION_KEYS[kind], key && read && applied(key.written, read)];
  });
  const config: FunctionConfig = defined({
    event_retries: keys.retries && readCount(keys.retries, EventRetries),
    event_max_age_seconds: keys.maxAge && readCount(keys.maxAge, EventMaxAgeSeconds),
    ...Object.fromEntries(destinations),
  });
  return { ...planned, config: { ...planned.config, ...config } };
}

/**
 * On Lambda, S3, SNS and EventBridge send asynchronous events. Here they arrive through a queue, which retries them by
 * its own rules.
 */
export function warnOfNotifications({ functions, sources = [] }: ProjectPlan, reading: Reading): void {
  for (const { name, function_name: target, sqs } of sources) {
    const planned = functions.find((each) => [each.name, referenceTo(each)].includes(target));
    const unused = SETTINGS.filter((key) => planned?.config[key] !== undefined);
    if (sqs?.unwrap && unused.length > 0)
      reading.warn(
        `trigger ${name}`,
        `unlike on Lambda, its events do not use the function's ${unused.join(', ')}; a failed event returns to its queue, so set the retries and the dead-letter queue in the queue's redrive policy`,
      );
  }
}

/** Reads the keys of AWS::Lambda::EventInvokeConfig, which SAM's `EventInvokeConfig` has too. */
export function eventInvokeKeys(config: Section): AsyncKeys {
  const destination = (key: string): WrittenDestination => ({
    written: config.get('DestinationConfig').get(key),
    address: (written) => written.get('Destination'),
  });
  return {
    retries: config.get('MaximumRetryAttempts'),
    maxAge: config.get('MaximumEventAgeInSeconds'),
    onSuccess: destination('OnSuccess'),
    onFailure: destination('OnFailure'),
  };
}

export const deadLetterKeys = (written: Section): AsyncKeys => ({
  deadLetterQueue: { written, address: (section) => section.get('TargetArn') },
});

/** Returns the result of `read` for a key that is set. Lists the key if it is left out. The user is asked nothing. */
export function applied<T>(key: Section, read: () => Outcome<T, string>): T | undefined {
  const { reading } = key;
  if (key.raw == null) return undefined;
  const known = new Set(reading.questions.keys());
  let missing: string[] = [];
  let outcome: Outcome<T | undefined, string> | undefined;
  try {
    outcome = reading.unasked(() => {
      try {
        return key.isSet ? read() : succeed(undefined);
      } finally {
        missing = [...reading.questions.keys()].filter((name) => !known.has(name));
      }
    });
  } catch (error) {
    if (!(error instanceof ProjectError)) throw error;
    outcome = fail(error.message);
  }
  outcome ??= fail(`it needs --param for ${missing.join(', ')}`);
  if (outcome.ok) return outcome.value;
  key.leaveOut(`not applied; ${outcome.error}`);
  return undefined;
}

const readCount = (key: Section, schema: typeof EventRetries): number | undefined =>
  applied(key, () => {
    const count = Number(key.required());
    return isValid(schema, count) ? succeed(count) : fail(`it must be ${expected(schema)}`);
  });

function readDestination(
  { written, address }: WrittenDestination,
  kind: DestinationKind,
  planned: PlannedFunction,
  findFunction: FindFunction,
): Outcome<string, string> {
  const { reading } = written;
  const parameter = queueParameterOf(labelOf(planned.name, DESTINATION_KEYS[kind].replaceAll('_', '-')));
  const { config, secretEnvironment } = reading.inputs.amend?.(planned) ?? planned;
  const variables = { ...config.environment, ...secretEnvironment };
  const hasCredentials = CREDENTIALS.every((name) => variables[name]);
  const credentials = `give the function ${CREDENTIALS.join(' and ')} with --secret-env`;
  const remedy = `name an SQS queue with --param ${parameter}=QUEUE_URL${hasCredentials ? '' : `, and ${credentials}`}`;
  const given = reading.given(parameter);
  const own = given === undefined && kind !== 'deadLetterQueue' ? findFunction(address(written)) : undefined;
  if (own !== undefined)
    return own === planned.name ? fail('a function cannot be its own destination') : succeed(own);
  const text = given ?? reading.unasked(() => address(written).settled());
  const target = text === undefined ? undefined : parseDestination(text, kind);
  if (text === undefined || !target?.ok)
    return fail(target?.ok === false ? `${target.error}; ${remedy}` : remedy);
  if (target.value.type === 'function') return fail(given === undefined ? EFFECTS.foreign : remedy);
  return hasCredentials ? succeed(text) : fail(credentials);
}
