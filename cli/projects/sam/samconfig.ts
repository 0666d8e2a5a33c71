/** The stack name, region and parameter values that `sam deploy` saved beside a template. */
import { parse as parseToml } from 'smol-toml';
import { readText } from '../../../protocols/input/text.ts';
import { messageOf } from '../../exit-codes.ts';
import { type Data, fieldOf, isScalar, ProjectError, textOf } from '../reading/document.ts';
import type { Inputs } from '../reading/reading.ts';
import { parseYaml } from '../reading/yaml.ts';

export interface SamConfig {
  readonly stackName: string | undefined;
  readonly region: string | undefined;
  readonly parameters: ReadonlyMap<string, string>;
}

export const SAM_CONFIG_FILES = ['samconfig.toml', 'samconfig.yaml', 'samconfig.yml'] as const;

/** `--stage` selects the environment, as SAM's `--config-env` does. */
export function readSamConfig({ read, stage }: Inputs): SamConfig {
  const environment = fieldOf(load(read), stage ?? 'default');
  if (stage !== undefined && environment === undefined)
    throw new ProjectError(`samconfig.toml has no environment ${stage}; for a template, --stage selects one`);
  const setting = (key: string): Data =>
    ['deploy', 'global']
      .map((command) => fieldOf(fieldOf(fieldOf(environment, command), 'parameters'), key))
      .find((value) => value !== undefined);
  const text = (key: string): string | undefined => {
    const value = setting(key);
    if (value != null && !isScalar(value)) throw new ProjectError(`${key} in samconfig must be text`);
    return value == null ? undefined : textOf(value);
  };
  const overrides = [setting('parameter_overrides') ?? []].flat();
  return {
    stackName: text('stack_name'),
    region: text('region'),
    parameters: new Map(overrides.flatMap(pairsOf)),
  };
}

function load(read: Inputs['read']): Data {
  for (const file of SAM_CONFIG_FILES) {
    const bytes = read(file);
    if (bytes === null) continue;
    if (!file.endsWith('.toml')) return parseYaml(bytes, file, '1.1');
    const text = readText(bytes);
    if (!text.ok) throw new ProjectError(`${file} ${text.error}`);
    try {
      return parseToml(text.value) as Data;
    } catch (error) {
      throw new ProjectError(`${file}: ${messageOf(error).split('\n')[0]}`);
    }
  }
  return undefined;
}

const PAIR = /(?:ParameterKey=(\w+),ParameterValue|(\w+))=(?:"((?:\\.|[^"\\])*)"|'([^']*)'|((?:\\ |\S)*))/g;

function pairsOf(overrides: Data): (readonly [string, string])[] {
  if (typeof overrides !== 'string' || overrides.replace(PAIR, '').trim() !== '')
    throw new ProjectError('parameter_overrides in samconfig must have the form KEY=VALUE KEY="TWO WORDS"');
  return [...overrides.matchAll(PAIR)].map(([, long, short, double, single, bare]) => [
    long ?? short ?? '',
    single ?? (double ?? bare ?? '').replace(/\\([" ])/g, '$1'),
  ]);
}
