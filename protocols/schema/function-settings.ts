/**
 * The settings of a function version, by their key in `fsched.json` and REST. The stored form, the feature gate, the
 * REST fields, the flags of `deploy` and `update`, and the display derive from these entries.
 */

import Type from 'typebox';
import { AliasName } from './alias.ts';
import { Destination, EventMaxAgeSeconds, EventRetries } from './async-event.ts';
import { AcceptedCallers, Callees, parseCallees, parseCallers } from './callers.ts';
import { Cors, CorsFields, toCors, toCorsFields } from './cors.ts';
import {
  Command,
  listOf,
  MAX_COMMAND_BYTES,
  MAX_TIME_LIMIT_MS,
  MaxSlowdown,
  name,
  oneOf,
  type Value,
} from './fields.ts';
import { OutputPaths, RunPath } from './files.ts';
import {
  EventPath,
  HealthPath,
  MAX_GRACE_MS,
  Scaling,
  ServerPortNumber,
  SiteDirectory,
  SiteFallback,
} from './function.ts';
import { PayloadFormat } from './function-url.ts';
import { ImageMode } from './oci-image.ts';
import {
  ProcessCommands,
  ProcessCounts,
  parseCommands,
  parseCounts,
  presentByType,
  StoredCommands,
  StoredCounts,
  showByType,
  storeByType,
} from './process-types.ts';
import { RuntimeRevision } from './runtime-revision.ts';
import { RuntimeName } from './runtime-version.ts';
import { VariableName } from './secret.ts';
import { secondsSetting, setting, storedFields } from './setting-kinds.ts';
import { PLAIN_TEXT } from './text.ts';
import {
  checkMounts,
  formatMount,
  parseMount,
  StoredMounts,
  type VolumeMount,
  WrittenMounts,
} from './volume.ts';

export const VERSION_SETTINGS = {
  image: setting(
    'image',
    name(512, {
      description:
        'A container image: REGISTRY/NAME:TAG, REGISTRY/NAME@sha256:DIGEST, or ./FILE_NAME if the uploaded file is an image archive.',
    }),
    {
      flag: {
        usage: '--image <image>',
        kind: 'text',
        help: 'run a container image: REGISTRY/NAME:TAG, or ./image.tar',
      },
      label: 'image',
    },
  ),
  image_mode: setting('imageMode', ImageMode, {
    flag: {
      usage: '--image-mode <mode>',
      kind: 'choice',
      help: 'how the image runs (default: server if it exposes a port or deploy builds it without a Lambda runtime, else lambda)',
    },
    label: 'image mode',
  }),
  serve: setting(
    'serve',
    { ...Command, description: 'The shell command that starts a web server, which listens on $PORT.' },
    {
      flag: {
        usage: '--serve <command>',
        kind: 'text',
        help: "start a web server, such as 'uvicorn app:app --port $PORT'",
      },
      label: 'server',
    },
  ),
  port: setting('port', ServerPortNumber, {
    flag: { usage: '--port <n>', kind: 'integer', help: 'the port of a web server that does not read $PORT' },
    label: 'port',
  }),
  event_path: setting('eventPath', EventPath, {
    flag: {
      usage: '--event-path <path>',
      kind: 'text',
      help: 'where a web server gets events by POST (default: /)',
    },
    label: 'event path',
  }),
  health_path: setting('healthPath', HealthPath, {
    flag: {
      usage: '--health-path <path>',
      kind: 'text',
      help: 'give a web server traffic only while a GET of this path succeeds',
    },
    label: 'health path',
  }),
  static: setting('static', SiteDirectory, {
    flag: {
      usage: '--static <directory>',
      kind: 'text',
      help: 'serve the files of this directory, such as dist or .',
    },
    label: 'static site',
  }),
  static_fallback: setting('staticFallback', SiteFallback, {
    flag: {
      usage: '--static-fallback <file>',
      kind: 'path',
      help: 'serve this page for unknown paths, such as index.html',
    },
    label: 'fallback page',
  }),
  fetch: setting(
    'fetch',
    {
      ...SiteDirectory,
      description:
        "The Fetch handlers to serve: a module, api, netlify/functions, or a project's wrangler.*, vercel.json or netlify.toml.",
      examples: ['src/index.ts'],
      'x-expected': 'a path in the project, such as src/index.ts or wrangler.toml',
    },
    {
      flag: {
        usage: '--fetch <path>',
        kind: 'text',
        help: 'serve Fetch handlers: a module, api, netlify/functions, or a file such as wrangler.toml',
      },
      label: 'Fetch handlers',
    },
  ),
  always_on: setting(
    'alwaysOn',
    Type.Boolean({
      description: 'Whether idle instances keep running. It makes min_instances default to 1.',
    }),
    {
      flag: {
        usage: '--always-on',
        kind: 'switch',
        help: 'keep an instance, and never freeze one, so that background work goes on',
        helpOff: 'freeze idle instances',
      },
      label: 'always on',
      needsHandler: true,
    },
  ),
  processes: {
    ...setting('processes', ProcessCommands, {
      flag: {
        usage: '--process <type=command>',
        kind: parseCommands,
        help: 'define a process type, like a line of a Procfile; repeatable',
      },
      label: 'process types',
      show: showByType,
    }),
    stored: { key: 'processes' as const, schema: StoredCommands },
    store: storeByType<string>,
    present: presentByType<string>,
  },
  scale: {
    ...setting('scale', ProcessCounts, {
      flag: {
        usage: '--scale <type=n>',
        kind: parseCounts,
        help: 'run workers of a process type, such as worker=2; repeatable',
      },
      label: 'scale',
      show: showByType,
    }),
    stored: { key: 'scale' as const, schema: StoredCounts },
    store: storeByType<number>,
    present: presentByType<number>,
  },
  volumes: {
    ...setting('volumes', WrittenMounts, {
      flag: {
        usage: '--volume <name:path>',
        kind: checkMounts,
        help: 'mount a directory that outlives deploys, such as shop-data:/data, or shop-data:db:5G with a size; repeatable',
      },
      label: 'volumes',
      show: (texts) => texts.join(', '),
    }),
    stored: { key: 'volumes' as const, schema: StoredMounts },
    store: (texts: readonly string[]) => texts.map(parseMount),
    present: (mounts: readonly VolumeMount[]) => mounts.map(formatMount),
  },
  runtime: setting('runtime', RuntimeName, {
    flag: { usage: '--runtime <name>', kind: 'text', help: 'such as python3.13, nodejs22.x or java21' },
    label: 'runtime',
    changesProgram: true,
  }),
  build: setting(
    'build',
    {
      ...Command,
      description:
        'A shell command that runs once in the build sandbox. Its result is the code of the version.',
      examples: ['npm run build'],
    },
    {
      flag: {
        usage: '--build <command>',
        kind: 'text',
        help: "build the code on the cluster, such as 'go build -o server'",
      },
      label: 'build',
    },
  ),
  use_secrets: setting(
    'useSecrets',
    listOf(VariableName, 128, {
      description: 'The stored secrets of its tenant or stage that the function gets as variables.',
    }),
    {
      flag: {
        usage: '--use-secret <name>',
        kind: 'texts',
        help: 'pass a secret from "fsched secret set" as a variable; repeatable',
      },
      label: 'uses secrets',
    },
  ),
  build_secrets: setting(
    'buildSecrets',
    listOf(name(128), 64, {
      description: 'Names of the secrets and secret variables that the build command gets. Default: none.',
    }),
    {
      flag: {
        usage: '--build-secret <name>',
        kind: 'texts',
        help: 'give this secret or secret variable to the build; repeatable',
      },
      label: 'build secrets',
    },
  ),
  release: setting(
    'release',
    {
      ...Command,
      description: 'A shell command that must succeed before a new version goes live.',
      examples: ['python manage.py migrate'],
    },
    {
      flag: {
        usage: '--release <command>',
        kind: 'text',
        help: 'run this before each new version goes live, such as a migration',
      },
      label: 'release',
    },
  ),
  args: setting(
    'args',
    Type.String({
      maxLength: MAX_COMMAND_BYTES,
      pattern: PLAIN_TEXT,
      description:
        'Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}.',
    }),
    {
      flag: {
        usage: '--args <template>',
        kind: 'text',
        help: "arguments of a plain program, such as '{size} {input.data}'",
      },
      label: 'arguments',
      uploads: true,
      changesProgram: true,
    },
  ),
  size_from: setting(
    'sizeFrom',
    name(255, { description: 'Source of the input size: an event field, or input.NAME for an input file.' }),
    {
      flag: {
        usage: '--size-from <field>',
        kind: 'text',
        help: 'event field, or input.NAME, that gives the input size',
      },
      label: 'size from',
      uploads: true,
      changesProgram: true,
    },
  ),
  inputs: setting(
    'inputs',
    listOf(RunPath, 64, {
      description: 'Input names that callers may use. Default: any, or none if the function has secrets.',
    }),
    {
      flag: {
        usage: '--accept-input <name>',
        kind: 'paths',
        help: 'accept only input files with these names; repeatable',
      },
      label: 'inputs',
      uploads: true,
    },
  ),
  outputs: setting('outputs', OutputPaths, {
    flag: {
      usage: '--output <path>',
      kind: 'paths',
      help: 'collect this file or directory after each run; repeatable',
    },
    label: 'outputs',
    uploads: true,
  }),
  time_limit_seconds: secondsSetting(
    'timeLimitMs',
    {
      allowsZero: false,
      maxMs: MAX_TIME_LIMIT_MS,
      description: "Time limit of runs that set none, including scheduled runs. Default: the node's.",
    },
    {
      flag: {
        usage: '--time-limit <time>',
        kind: 'duration',
        help: 'time limit of its calls and runs, such as 10m (default: the --time-limit-ms of the node)',
      },
      label: 'time limit',
      uploads: true,
    },
  ),
  grace_seconds: secondsSetting(
    'graceMs',
    {
      allowsZero: true,
      maxMs: MAX_GRACE_MS,
      description:
        'Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads.',
    },
    {
      flag: {
        usage: '--grace <time>',
        kind: 'duration',
        help: 'time between SIGTERM and SIGKILL, such as 10s',
      },
      label: 'grace period',
      uploads: true,
    },
  ),
  network: setting('network', Type.Boolean({ description: 'Whether the function has network access.' }), {
    flag: {
      usage: '--network',
      kind: 'switch',
      help: "enable network access, within the tenant's network rules (default: only on nodes with --sandbox-network or no sandbox)",
      helpOff: 'disable network access on all nodes',
    },
    label: 'network',
    uploads: true,
  }),
  calls: setting('calls', Callees, {
    flag: {
      usage: '--calls <functions>',
      kind: parseCallees,
      help: 'let it call these functions without a token or network access, such as billing,mail@live',
    },
    label: 'may call',
    show: (names) => names.join(', '),
  }),
  callers: setting('callers', AcceptedCallers, {
    flag: {
      usage: '--callers <functions>',
      kind: parseCallers,
      help: 'accept calls from these functions of other tenants, such as shop/checkout',
    },
    label: 'accepts',
    show: (names) => names.join(', '),
    needsHandler: true,
  }),
  max_slowdown: setting(
    'maxSlowdown',
    {
      ...MaxSlowdown,
      description:
        'Slowdown target of direct calls relative to an idle node, and the default of runs. Calls get CPU priority on any node. With resctrl they also get a cache partition, which is the whole cache until live work or a benchmark shows the need. Without resctrl, they get cache time sharing if they are predicted to be sensitive. Default: best effort.',
    },
    {
      flag: {
        usage: '--max-slowdown <factor>',
        kind: 'factor',
        help: 'slowdown target: gives calls CPU priority, and a cache partition or cache time sharing',
      },
      label: 'max slowdown',
    },
  ),
  event_retries: setting('eventRetries', EventRetries, {
    flag: {
      usage: '--event-retries <n>',
      kind: 'integer',
      help: 'retry a failed asynchronous event 0 to 2 times',
    },
    label: 'event retries',
  }),
  event_max_age_seconds: setting('eventMaxAgeSeconds', EventMaxAgeSeconds, {
    flag: {
      usage: '--event-max-age <time>',
      kind: 'duration',
      help: 'fail an asynchronous event that waits longer, up to 6h',
    },
    label: 'event max age',
  }),
  on_success: setting(
    'onSuccess',
    { ...Destination, description: 'The function or SQS queue that gets a record of each successful event.' },
    {
      flag: {
        usage: '--on-success <destination>',
        kind: 'text',
        help: 'send the results of asynchronous events to a function or SQS queue',
      },
      label: 'on success',
    },
  ),
  on_failure: setting(
    'onFailure',
    { ...Destination, description: 'The function or SQS queue that gets a record of each failed event.' },
    {
      flag: {
        usage: '--on-failure <destination>',
        kind: 'text',
        help: 'send failed events and their errors to a function or SQS queue',
      },
      label: 'on failure',
    },
  ),
  dead_letter_queue: setting(
    'deadLetterQueue',
    { ...Destination, description: 'The URL or ARN of an SQS queue that gets each failed event unchanged.' },
    {
      flag: {
        usage: '--dead-letter-queue <queue>',
        kind: 'text',
        help: 'send failed events, unchanged, to an SQS queue',
      },
      label: 'dead letters',
    },
  ),
  url: setting(
    'url',
    oneOf(['token', 'public'], {
      description:
        'Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL.',
    }),
    {
      flag: { usage: '--url <access>', kind: 'choice', help: 'serve the handler at a function URL' },
      label: 'url',
      needsHandler: true,
    },
  ),
  url_alias: setting(
    'urlAlias',
    { ...AliasName, description: 'The alias that the URL calls. Default: the URL calls the newest version.' },
    {
      flag: {
        usage: '--url-alias <alias>',
        kind: 'text',
        help: 'make the URL call this alias, not the newest version',
      },
      label: 'url alias',
      needsHandler: true,
    },
  ),
  url_payload: setting('urlPayload', PayloadFormat, {
    flag: {
      usage: '--url-payload <format>',
      kind: 'choice',
      help: "event format of the URL; 1.0 is that of API Gateway's REST APIs (default: 2.0)",
    },
    label: 'url payload',
    needsHandler: true,
  }),
  url_cors: {
    ...setting('urlCors', CorsFields, {
      flag: {
        usage: '--url-cors <json>',
        kind: 'json',
        help: `CORS settings of the URL, such as '{"allow_origins": ["*"]}'`,
      },
      label: 'url CORS',
      needsHandler: true,
    }),
    stored: { key: 'urlCors' as const, schema: Cors },
    store: toCors,
    present: toCorsFields,
  },
};

export const FunctionSettings = Type.Object({
  ...storedFields(VERSION_SETTINGS),
  /** If absent, DEFAULT_SCALING applies. */
  scaling: Type.Optional(Scaling),
  /** Stored by releases up to 0.7.1, and without effect. Dropping it would change the state's checksum. */
  runtimeRevision: Type.Optional(RuntimeRevision),
});
export type FunctionSettings = Value<typeof FunctionSettings>;
