/** The flags of `fsched trigger add` that describe an event source, and the request that they make. */
import { type Command, Option } from 'commander';
import { parse } from 'dotenv';
import type { EventSourceRequest } from '../../client/index.ts';
import { parseJson } from '../../protocols/input/text.ts';
import { isRecord } from '../../protocols/schema/event-filter.ts';
import { type BrokerKind, CREDENTIALS } from '../../protocols/schema/event-source.ts';
import { collect, durationSeconds, flagOf, wholeNumber } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { readSecretText } from '../secrets.ts';

type Kafka = NonNullable<EventSourceRequest['kafka']>;

export interface SourceFlags {
  readonly sqs?: string;
  readonly region?: string;
  readonly unwrap?: 's3' | 'sns' | 'eventbridge';
  readonly kafka?: string;
  readonly topic?: string;
  readonly group?: string;
  readonly start?: string;
  readonly bisect?: true;
  readonly tls?: true;
  readonly brokerCa?: string;
  readonly clientCert?: string;
  readonly clientKey?: string;
  readonly sasl?: Kafka['sasl'];
  readonly maxRetries?: string;
  readonly deadLetter?: string;
  readonly amqp?: string;
  readonly queue?: string;
  readonly direct?: true;
  readonly batchSize?: string;
  readonly batchWindow?: string;
  readonly reportBatchItemFailures?: true;
  readonly filter?: readonly string[];
  readonly maxConcurrency?: string;
  readonly paused?: true;
  readonly reset?: true;
  readonly credentials?: string;
  readonly functionCredentials?: true;
}

const BATCHES = ['batchSize', 'batchWindow', 'filter', 'maxConcurrency', 'paused', 'reset'];
const LOGIN = ['credentials', 'functionCredentials', 'reportBatchItemFailures'];

/** The flags that apply to each broker. */
export const SOURCE_FLAGS: Readonly<Record<BrokerKind, readonly string[]>> = {
  sqs: ['sqs', 'region', 'unwrap', ...BATCHES, ...LOGIN],
  kafka: [
    ...'kafka topic group start bisect tls brokerCa clientCert clientKey sasl maxRetries deadLetter'.split(
      ' ',
    ),
    ...BATCHES,
    ...LOGIN,
  ],
  rabbitmq: ['amqp', 'queue', 'direct', ...BATCHES],
};

export const withSourceOptions = (command: Command): Command =>
  command
    .option('--direct', 'RabbitMQ: call the function with batches, and not with a run per message')
    .option('--sqs <url>', 'the URL of an SQS queue')
    .option('--region <region>', "SQS: the region (default: the URL's, or $AWS_REGION)")
    .addOption(
      new Option('--unwrap <kind>', 'SQS: pass on the notification in each message').choices([
        's3',
        'sns',
        'eventbridge',
      ]),
    )
    .option('--kafka <brokers>', 'Kafka brokers, as HOST:PORT,HOST:PORT')
    .option('--topic <topic>', 'Kafka: the topic to consume; it must exist')
    .option('--group <id>', 'Kafka: the consumer group (default: fsched.TENANT.NAME)')
    .option(
      '--start <position>',
      'Kafka: where a new group starts: earliest (default), latest, or an ISO 8601 time',
    )
    .option('--bisect', 'Kafka: halve a failing batch, so that only the failing record blocks its partition')
    .option('--tls', 'Kafka: connect with TLS')
    .option('--broker-ca <file>', 'Kafka: connect with TLS, and trust this CA')
    .option('--client-cert <file>', 'Kafka: connect with TLS, and present this certificate')
    .option('--client-key <file>', 'Kafka: the key of --client-cert')
    .addOption(
      new Option('--sasl <mechanism>', 'Kafka: log in').choices(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']),
    )
    .option('--max-retries <n>', 'Kafka: retries before a record goes to the topic --dead-letter')
    .option('--batch-size <n>', 'the most messages in one call (default: 10 for SQS, else 100)')
    .option('--batch-window <time>', 'how long a batch may wait to fill (default: 0s for SQS, else 500ms)')
    .option('--report-batch-item-failures', 'retry only the messages that the function returns as failed')
    .option('--filter <pattern>', 'an event pattern in JSON; repeatable; other messages are dropped', collect)
    .option('--max-concurrency <n>', 'the most simultaneous calls in the cluster')
    .option('--paused', 'do not consume until "fsched trigger resume"')
    .option('--reset', "set an existing trigger's omitted settings to their defaults")
    .option('--credentials <file>', 'a file of NAME=VALUE lines (default: variables of these names)')
    .addOption(
      new Option('--function-credentials', "use the function's variables as credentials").conflicts(
        'credentials',
      ),
    );

const usage = (message: string): CliError => new CliError(EXIT.USAGE, message);

export async function sourceRequestOf(
  kind: BrokerKind,
  functionName: string,
  flags: SourceFlags,
): Promise<EventSourceRequest> {
  return {
    function_name: functionName,
    ...(await { sqs: queueOf, kafka: topicOf, rabbitmq: rabbitOf }[kind](flags)),
    batch_size: flagOf('--batch-size', flags.batchSize, wholeNumber),
    batch_window_seconds: flagOf('--batch-window', flags.batchWindow, durationSeconds),
    report_batch_item_failures: flags.reportBatchItemFailures,
    filters: flags.filter?.map(patternOf),
    max_concurrency: flagOf('--max-concurrency', flags.maxConcurrency, wholeNumber),
    paused: flags.paused,
  };
}

function patternOf(text: string): Record<string, unknown> {
  const json = parseJson(text);
  if (json.ok && isRecord(json.value.value)) return json.value.value;
  throw usage(`--filter needs a JSON object, such as '{"body": {"kind": ["order"]}}'`);
}

type Broker = Pick<EventSourceRequest, BrokerKind | 'credentials'>;

async function queueOf(flags: SourceFlags): Promise<Broker> {
  const { sqs: url = '', unwrap } = flags;
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  const region =
    flags.region ??
    (/\.amazonaws\.com\b/.test(url) ? undefined : AWS_REGION || AWS_DEFAULT_REGION || undefined);
  const credentials = await credentialsOf(flags, CREDENTIALS.sqs);
  return { sqs: { queue_url: url, region, unwrap }, credentials };
}

async function topicOf(flags: SourceFlags): Promise<Broker> {
  const { kafka = '', topic, group, sasl, bisect } = flags;
  if (topic === undefined) throw usage('--kafka needs --topic');
  if (flags.credentials !== undefined && sasl === undefined) throw usage('--credentials needs --sasl');
  if ((flags.clientCert === undefined) !== (flags.clientKey === undefined))
    throw usage('--client-cert and --client-key need each other');
  const login = sasl === undefined ? {} : await credentialsOf(flags, ['KAFKA_USERNAME', 'KAFKA_PASSWORD']);
  const pems = await pemsOf(flags);
  return {
    kafka: {
      brokers: kafka.split(',').map((broker) => broker.trim()),
      topic,
      group,
      sasl,
      bisect,
      ...startOf(flags.start),
      tls: flags.tls ?? Object.keys(pems).length > 0,
      max_retries: flagOf('--max-retries', flags.maxRetries, wholeNumber),
      dead_letter_topic: flags.deadLetter,
    },
    credentials: { ...login, ...pems },
  };
}

function startOf(start: string | undefined): Pick<Kafka, 'start' | 'start_at'> {
  if (start === undefined || start === 'earliest' || start === 'latest') return { start };
  const isTime = /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(start) && !Number.isNaN(Date.parse(start));
  if (!isTime)
    throw usage('--start needs earliest, latest, or a time with its zone, such as 2026-01-31T12:00:00Z');
  return { start_at: new Date(start).toISOString() };
}

const PEM_FILES = [
  ['brokerCa', '--broker-ca', 'KAFKA_CA_CERTIFICATE', 'certificate'],
  ['clientCert', '--client-cert', 'KAFKA_CLIENT_CERTIFICATE', 'certificate'],
  ['clientKey', '--client-key', 'KAFKA_CLIENT_KEY', 'private key'],
] as const;

async function pemsOf(flags: SourceFlags): Promise<Record<string, string>> {
  const pems: Record<string, string> = {};
  for (const [key, flag, variable, kind] of PEM_FILES) {
    const path = flags[key];
    if (path === undefined) continue;
    if (flags.functionCredentials)
      throw usage(`with --function-credentials, give --tls, and put ${flag} into its variable ${variable}`);
    pems[variable] = await readSecretText(flag, path);
    if (!pems[variable].includes(`${kind.toUpperCase()}-----`)) throw usage(`${flag} needs a ${kind} in PEM`);
  }
  return pems;
}

/** Errors never quote the URL, because it contains the password. */
function rabbitOf({ amqp = '', queue = '' }: SourceFlags): Broker {
  const url = URL.parse(amqp);
  const malformed = usage(
    '--amqp needs amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST], with special characters percent-encoded',
  );
  if (url === null || /[@#]/.test(url.pathname + url.search + url.hash)) throw malformed;
  const rabbitmq = { url: `${url.protocol}//${url.host}${url.pathname}${url.search}`, queue };
  if (url.username === '') return { rabbitmq, credentials: {} };
  try {
    const AMQP_USERNAME = decodeURIComponent(url.username);
    const AMQP_PASSWORD = decodeURIComponent(url.password);
    return { rabbitmq, credentials: { AMQP_USERNAME, AMQP_PASSWORD } };
  } catch {
    throw malformed;
  }
}

/** @param names the first two are required */
async function credentialsOf(flags: SourceFlags, names: readonly string[]): Promise<Record<string, string>> {
  if (flags.functionCredentials) return {};
  const file = flags.credentials;
  const variables =
    file === undefined ? process.env : readVariables(await readSecretText('--credentials', file), names);
  const required = names.slice(0, 2).join(' and ');
  if (names.slice(0, 2).some((name) => !variables[name]))
    throw usage(
      file === undefined
        ? `set ${required}, or give --credentials FILE or --function-credentials`
        : `--credentials: the file must set ${required}, as NAME=VALUE lines`,
    );
  return Object.fromEntries(names.flatMap((name) => (variables[name] ? [[name, variables[name]]] : [])));
}

/** Also reads an AWS credentials file with one profile, whose names are in lower case. */
function readVariables(text: string, names: readonly string[]): Record<string, string> {
  if ((text.match(/^\s*\[.*\]\s*$/gm)?.length ?? 0) > 1)
    throw usage(
      '--credentials: the file has several profiles; use "aws configure export-credentials --format env"',
    );
  // dotenv would cut such a value short, although a shell keeps it whole.
  for (const [, name = ''] of text.matchAll(/^[ \t]*(?:export +)?(\w+) *= *[^\s'"`#]+#/gm))
    if (names.includes(name.toUpperCase()))
      throw usage(`--credentials: the value of ${name} has a #, which starts a comment; put it in quotes`);
  return Object.fromEntries(Object.entries(parse(text)).map(([name, value]) => [name.toUpperCase(), value]));
}
