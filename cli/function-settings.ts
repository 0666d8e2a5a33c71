/** The flags and the display of function settings, both derived from the `SETTINGS` table. */

import { type Command, Option } from 'commander';
import type { DeployRequest, Task } from '../client/index.ts';
import { expected, explain, isValid } from '../protocols/schema/check.ts';
import { SETTINGS, type SettingKey } from '../protocols/schema/function-config.ts';
import { LATEST_REVISION } from '../protocols/schema/runtime-revision.ts';
import { VARIABLE_RULE } from '../protocols/schema/secret.ts';
import { type FlagKind, type FunctionSetting, flagNameOf } from '../protocols/schema/setting-kinds.ts';
import { Variable } from '../protocols/schema/task.ts';
import { collect, decimalNumber, durationSeconds, sizeBytes, wholeNumber } from './api-command.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { formatBytes } from './format.ts';
import type { OptionGroups } from './long-help.ts';
import { runPath } from './run-files.ts';
import type { Pair } from './table.ts';

type Entries = typeof SETTINGS;
export type SettingValues = Pick<DeployRequest, SettingKey>;

export const UPLOAD_SETTINGS: Entries = SETTINGS.filter(([, { uploads }]) => uploads);

/** The headings in the help of `deploy` and `update`. */
export const FUNCTION_OPTION_GROUPS: OptionGroups = {
  'Common options': `--name --url --env --secret-env --use-secret --secret --memory --time-limit --dry-run --watch --yes
    --reset --keep-settings --unset --unset-env --unset-secret`,
  'What to run': '--handler --runtime --image --image-mode --dockerfile --no-dockerfile',
  'Web servers and background workers': `--serve --fetch --port --health-path --event-path --always-on --no-always-on
    --process --scale --require-workers`,
  'Static sites': '--static --static-fallback',
  'Plain programs': '--entry --command --args --accept-input --output',
  'Build and release': '--build --build-secret --upgrade --release --skip-release --no-verify',
  'Scaling and resources': `--min-instances --max-instances --concurrency --idle-timeout --max-running --cpus
    --volume --grace --max-slowdown --size-from`,
  'Network and other functions': '--network --no-network --calls --callers',
  'Function URL': '--url-alias --url-payload --url-cors',
  'Asynchronous events': '--event-retries --event-max-age --on-success --on-failure --dead-letter-queue',
  'Projects and stages': '--stage --expires --from --param --secret-param --region',
  'Connection and output': '--api --api-token-file --ca-file --tenant --timeout --json',
};

const optionOf = ({ flag }: FunctionSetting): Option => new Option(flag.usage, flag.help);

export function withSettingsOptions(command: Command, entries: Entries = SETTINGS): Command {
  for (const [, setting] of entries) {
    const { kind, helpOff } = setting.flag;
    const option = optionOf(setting);
    if (kind === 'choice') option.choices((setting.schema as { enum: string[] }).enum);
    else if (kind !== 'switch') option.argParser(collect);
    command.addOption(option);
    if (helpOff !== undefined) command.option(flagNameOf(setting).replace('--', '--no-'), helpOff);
  }
  return command;
}

export interface UnsetFlags {
  readonly unset?: readonly string[];
  readonly unsetEnv?: readonly string[];
  readonly unsetSecret?: readonly string[];
}

export const withUnsetOptions = (command: Command): Command =>
  command
    .option(
      '--unset <setting>',
      'return a setting, such as url or memory, to its default; repeatable',
      collect,
    )
    .option('--unset-env <name>', 'remove a plain or secret variable; repeatable', collect)
    .option('--unset-secret <name>', 'remove a secret; repeatable', collect);

/** Returns the key of a setting, which the user may name by its flag or by its key in fsched.json. */
export function settingKeyOf(written: string): string {
  const name = written.replace(/^--/, '');
  const found = SETTINGS.find(([key, setting]) => key === name || flagNameOf(setting) === `--${name}`);
  if (found !== undefined) return found[0];
  const names = SETTINGS.map(([, setting]) => flagNameOf(setting).slice(2)).join(', ');
  throw usage('--unset', `${JSON.stringify(written)} is not a setting; choose from ${names}`);
}

/** Returns the parts that a deploy must not keep. */
export const unsetParts = ({ unset = [], unsetEnv = [], unsetSecret = [] }: UnsetFlags): string[] => [
  ...unset.map(settingKeyOf),
  ...unsetEnv.flatMap((name) => [`environment.${name}`, `secret_environment.${name}`]),
  ...unsetSecret.map((name) => `secrets.${name}`),
];

/** The REST fields of the flags that were given. Throws a usage error that names the flag. */
export function settingsOf(flags: object, entries: Entries = SETTINGS): SettingValues {
  const given = new Map<string, unknown>(Object.entries(flags));
  return Object.fromEntries(
    entries.flatMap(([key, setting]) => {
      const value = given.get(optionOf(setting).attributeName());
      return value === undefined ? [] : [[key, Array.isArray(value) ? readFlag(setting, value) : value]];
    }),
  );
}

/** Throws a usage error if a flag is empty, as in `--release ''`, and its setting cannot be. */
export function refuseEmptySettings(flags: object): void {
  const given = new Map<string, unknown>(Object.entries(flags));
  for (const [, setting] of SETTINGS) {
    const texts = given.get(optionOf(setting).attributeName());
    if (!Array.isArray(texts) || texts.at(-1) !== '' || isValid(setting.schema, '')) continue;
    const flag = flagNameOf(setting);
    throw usage(flag, `the value is empty; to remove the setting, use --unset ${flag.slice(2)}`);
  }
}

const usage = (flag: string, message: string): CliError => new CliError(EXIT.USAGE, `${flag}: ${message}`);

function readFlag(setting: FunctionSetting, texts: readonly string[]): unknown {
  const flag = flagNameOf(setting);
  const { kind } = setting.flag;
  if (typeof kind === 'function') {
    const parsed = kind(texts);
    if (parsed.ok) return parsed.value;
    throw usage(flag, parsed.error);
  }
  if (kind === 'texts') return texts;
  if (kind === 'paths') return texts.map((text) => runPath(flag, text));
  if (kind === 'variables') return Object.fromEntries(texts.map(readVariable));
  return READERS[kind]?.(flag, texts.at(-1) ?? '', setting) ?? texts.at(-1);
}

const READERS: Partial<Record<FlagKind, (flag: string, text: string, setting: FunctionSetting) => unknown>> =
  {
    path: (_flag, text) => text.replace(/^\.\//, ''),
    integer: wholeNumber,
    size: sizeBytes,
    duration: (flag, text, { schema }) =>
      /^0(m?s)?$/.test(text) && isValid(schema, 0) ? 0 : durationSeconds(flag, text),
    number: decimalNumber,
    factor(flag, text, { schema }) {
      if (/^\d+(\.\d+)?$/.test(text) && isValid(schema, Number(text))) return Number(text);
      throw usage(flag, `expected ${expected(schema)}, not ${JSON.stringify(text)}`);
    },
    json(flag, text, { schema }) {
      const value = parseJson(flag, text);
      if (isValid(schema, value)) return value;
      throw usage(flag, explain(schema, value));
    },
  };

function parseJson(flag: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, `${flag}: expected JSON`, cause);
  }
}

function readVariable(written: string): readonly [string, string] {
  const at = written.indexOf('=');
  const variable = { name: written.slice(0, at), value: written.slice(at + 1) };
  if (at < 1 || !isValid(Variable, variable))
    throw usage('--env', `expected NAME=VALUE; a name has ${VARIABLE_RULE}`);
  return [variable.name, variable.value];
}

function showValue(setting: FunctionSetting, value: unknown): string {
  if (setting.show !== undefined) return setting.show(value);
  if (setting.flag.kind === 'duration') return `${value} s`;
  if (setting.flag.kind === 'size') return formatBytes(Number(value));
  if (Array.isArray(value)) return value.join(', ');
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

export function describeFunction({ deployment, scaling, settings }: Task): readonly Pair[] {
  const handler = deployment?.handler;
  const values: Partial<Record<SettingKey, unknown>> = { ...settings, ...scaling };
  return [
    ...(deployment?.image ? [['digest', deployment.image.digest] as const] : []),
    ...(deployment?.image?.stored
      ? [
          [
            'stored for',
            deployment.image.stored.join(', ') || 'no architecture: it needs its registry',
          ] as const,
        ]
      : []),
    ...(handler && handler.runtime !== 'http' && !deployment.image
      ? [['handler', `${handler.name} in ${handler.file}`] as const]
      : []),
    ...(deployment?.runtime_revision && deployment.runtime_revision < LATEST_REVISION
      ? [['runtime revision', `${deployment.runtime_revision}, until the next deploy`] as const]
      : []),
    ...(deployment?.environments ?? []).map(
      ({ platform, size }) => ['dependencies', `${formatBytes(size)} for ${platform}`] as const,
    ),
    ...SETTINGS.flatMap(([key, setting]) =>
      setting.label === undefined || values[key] === undefined
        ? []
        : [[setting.label, showValue(setting, values[key])] as const],
    ),
  ];
}
