/**
 * The table of all function settings, as users write them in `fsched.json`, a deploy request or an upload form, and
 * its mapping to and from a task. The settings declared in this file are stored in dedicated task fields. New settings
 * belong in VERSION_SETTINGS.
 */
import Type from 'typebox';
import { Command, FunctionName, Needs, name, nullable, type Value } from './fields.ts';
import { DEFAULT_IDLE_TIMEOUT_MS, DEFAULT_SCALING, Scaling, SERVER_SCALING } from './function.ts';
import { type FunctionSettings, VERSION_SETTINGS } from './function-settings.ts';
import {
  type FunctionSetting,
  presentAll,
  removableFields,
  secondsSetting,
  setting,
  storeAll,
  writtenFields,
} from './setting-kinds.ts';
import { ArchivePath, MaxRunning, type Task } from './task.ts';

export const CONFIG_FILE = 'fsched.json';
export const PROCFILE = 'Procfile';

/**
 * Settings that say which program or handler to start. Inspecting the uploaded bundle resolves them to the task's
 * handler, entry and command.
 */
const START_SETTINGS = {
  handler: setting(
    'handler',
    name(1280, { description: 'Module and function, such as app.handler. Default: the only candidate.' }),
    {
      flag: {
        usage: '--handler <handler>',
        kind: 'text',
        help: 'MODULE.FUNCTION, such as app.handler (default: detected)',
      },
    },
  ),
  entry: setting(
    'entry',
    { ...ArchivePath, description: 'The file to start as a plain program.' },
    {
      flag: { usage: '--entry <path>', kind: 'path', help: 'start this file as a plain program' },
    },
  ),
  command: setting(
    'command',
    { ...Command, description: 'The command that starts a plain program.' },
    {
      flag: { usage: '--command <command>', kind: 'text', help: 'command that starts a plain program' },
    },
  ),
};

const RESIDENT = { needsHandler: true } as const;
const IDLE_TIMEOUT = secondsSetting(
  'idleTimeoutMs',
  { allowsZero: true, maxMs: 86_400_000, description: 'Time without calls until an instance stops.' },
  {
    flag: {
      usage: '--idle-timeout <time>',
      kind: 'duration',
      help: 'stop an instance after this time without calls (default: 5m, but the last one stays while memory is spare)',
    },
    label: 'idle timeout',
    ...RESIDENT,
  },
);

export const SCALING_SETTINGS = {
  min_instances: setting('minInstances', Scaling.properties.minInstances, {
    flag: {
      usage: '--min-instances <n>',
      kind: 'integer',
      help: 'instances that stay resident (default: 0, or 1 with --always-on)',
    },
    label: 'min instances',
    ...RESIDENT,
  }),
  max_instances: setting('maxInstances', Scaling.properties.maxInstances, {
    flag: {
      usage: '--max-instances <n>',
      kind: 'integer',
      help: 'limit on resident instances (default: 100, or 1 with a volume)',
    },
    label: 'max instances',
    ...RESIDENT,
  }),
  concurrency: setting('concurrency', Scaling.properties.concurrency, {
    flag: {
      usage: '--concurrency <n>',
      kind: 'integer',
      help: 'simultaneous calls per instance (default: 1, or 80 for a web server)',
    },
    label: 'concurrency',
    ...RESIDENT,
  }),
  // The stored default means that the timeout is not set. The same time, if it is set, is stored as one millisecond
  // more, which nodes of every feature level accept and honour.
  idle_timeout_seconds: {
    ...IDLE_TIMEOUT,
    store(seconds: number): number {
      const ms = IDLE_TIMEOUT.store(seconds);
      return ms === DEFAULT_IDLE_TIMEOUT_MS ? ms + 1 : ms;
    },
    present: (ms: number): number => IDLE_TIMEOUT.present(ms === DEFAULT_IDLE_TIMEOUT_MS + 1 ? ms - 1 : ms),
  },
};

const NEEDS_SETTINGS = {
  memory_bytes: setting('memoryBytes', Needs.properties.memoryBytes, {
    flag: {
      usage: '--memory <size>',
      kind: 'size',
      help: 'memory reservation and limit per run, such as 2GiB (default: the --memory-limit of the node)',
    },
  }),
  cpus: setting('cpus', Needs.properties.cpus, {
    flag: {
      usage: '--cpus <n>',
      kind: 'number',
      help: "CPU reservation and limit of a run or instance, such as 2 or 0.1 (default: no limit; a handler's use is measured)",
    },
  }),
};

const TASK_SETTINGS = {
  environment: setting(
    'environment',
    Type.Unsafe<Readonly<Record<string, string>>>({
      type: 'object',
      additionalProperties: { type: 'string' },
      description: 'Environment variables. Anyone who can read the function can see them.',
      'x-expected': 'an object whose values are strings',
    }),
    {
      flag: {
        usage: '--env <name=value>',
        kind: 'variables',
        help: 'an environment variable, visible to all readers; repeatable',
      },
      uploads: true,
    },
  ),
  max_running: setting('maxRunning', MaxRunning, {
    flag: {
      usage: '--max-running <n>',
      kind: 'integer',
      help: 'concurrency limit in the cluster (default: unchanged)',
    },
  }),
};

const FUNCTION_SETTINGS = {
  ...START_SETTINGS,
  ...TASK_SETTINGS,
  ...NEEDS_SETTINGS,
  ...SCALING_SETTINGS,
  ...VERSION_SETTINGS,
};
export type SettingKey = keyof typeof FUNCTION_SETTINGS;

/** Every setting, in the order in which the CLI help lists them. */
export const SETTINGS = Object.entries(FUNCTION_SETTINGS) as readonly (readonly [
  SettingKey,
  FunctionSetting,
])[];

export const FunctionConfig = Type.Object({
  name: Type.Optional({
    ...FunctionName,
    description: 'Function name. Default: the file name without its extension.',
  }),
  ...writtenFields(FUNCTION_SETTINGS),
});
export type FunctionConfig = Value<typeof FunctionConfig>;

const { environment: _environment, ...PLAIN_SETTINGS } = FUNCTION_SETTINGS;

/**
 * Changes to a version's settings, as in a JSON merge patch: an absent key is unchanged, and null removes the setting.
 */
export const SettingsPatch = Type.Object({
  ...removableFields(PLAIN_SETTINGS),
  environment: Type.Optional(
    nullable(
      Type.Unsafe<Readonly<Record<string, string | null>>>({
        type: 'object',
        additionalProperties: nullable(Type.String()),
        description: 'Variables to set, or with null to remove. The others stay.',
        'x-expected': 'an object whose values are strings or null',
      }),
    ),
  ),
});
export type SettingsPatch = Value<typeof SettingsPatch>;

type Versioned = typeof VERSION_SETTINGS;
type UploadSettings = {
  [K in keyof Versioned as Versioned[K] extends { uploads: true } ? K : never]: Versioned[K];
};

/** The `settings` field of an upload form. */
export const SettingsFields = Type.Object(
  writtenFields(
    Object.fromEntries(
      SETTINGS.filter(([key, { uploads }]) => uploads && key in VERSION_SETTINGS),
    ) as UploadSettings,
  ),
);
export type SettingsFields = Value<typeof SettingsFields>;

function defaultScalingOf({
  serve,
  port,
  static: site,
  fetch,
  imageMode,
  alwaysOn,
  volumes,
}: FunctionSettings): Scaling {
  const usual =
    (serve ?? port ?? site ?? fetch) === undefined && imageMode !== 'server'
      ? DEFAULT_SCALING
      : SERVER_SCALING;
  const limited = volumes?.length ? { ...usual, maxInstances: 1 } : usual;
  return alwaysOn ? { ...limited, minInstances: 1 } : limited;
}

export function toSettings(config: FunctionConfig): FunctionSettings {
  const stored = storeAll(VERSION_SETTINGS, config);
  const defaults = defaultScalingOf(stored);
  const given = storeAll(SCALING_SETTINGS, config);
  const maxInstances = Math.max(given.minInstances ?? 0, defaults.maxInstances);
  const isDefault = defaults === DEFAULT_SCALING && Object.keys(given).length === 0;
  return {
    ...stored,
    ...(!isDefault && { scaling: { ...defaults, maxInstances, ...given } }),
  };
}

type SettingParts = Pick<Task, 'settings' | 'environment' | 'needs' | 'maxRunning'>;

/** Converts settings to the task fields that store them. `START_SETTINGS` are not included. */
export function toTaskParts(config: FunctionConfig): SettingParts {
  const environment = Object.entries(config.environment ?? {})
    .map(([name, value]) => ({ name, value }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const needs = storeAll(NEEDS_SETTINGS, config);
  return {
    settings: toSettings(config),
    ...(environment.length > 0 && { environment }),
    ...(Object.keys(needs).length > 0 && { needs }),
    ...(config.max_running !== undefined && { maxRunning: config.max_running }),
  };
}

/**
 * Converts task fields back to settings; the inverse of `toTaskParts`. Scaling settings at their default are omitted.
 */
export function configOf({
  settings = {},
  environment = [],
  needs = {},
  maxRunning,
}: SettingParts): FunctionConfig {
  const scaling = Object.entries(settings.scaling ?? {}).filter(
    ([key, value]) => value !== defaultScalingOf(settings)[key as keyof Scaling],
  );
  return {
    ...(environment.length > 0 && {
      environment: Object.fromEntries(environment.map(({ name, value }) => [name, value])),
    }),
    ...(maxRunning !== undefined && { max_running: maxRunning }),
    ...presentAll(NEEDS_SETTINGS, needs),
    ...presentAll(SCALING_SETTINGS, Object.fromEntries(scaling)),
    ...presentAll(VERSION_SETTINGS, settings),
  };
}

/** Returns the entries of `SETTINGS` for which `config` has a value. */
export const settingsIn = (config: FunctionConfig): typeof SETTINGS =>
  SETTINGS.filter(([key]) => config[key] !== undefined);
