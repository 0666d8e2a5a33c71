/** Writes the options that a backup records in the form in which `load.ts` reads them. Pure. */
import { isDeepStrictEqual } from 'node:util';
import {
  boundedOption,
  type NodeOptions,
  RECORDED_OPTIONS,
  type RecordedOption,
} from '../../../protocols/schema/restoration.ts';
import { formatHostPort } from '../../base/net/addresses.ts';
import { FIXED_DEFAULTS, type NodeConfig } from './config.ts';
import { withImplied } from './load.ts';
import { NODE_OPTIONS } from './options.ts';
import { formatDuration, formatSize } from './values.ts';

function textOf(key: RecordedOption, value: NodeConfig[RecordedOption]): string {
  if (value === null) return 'none';
  if (value === true) return key === 'https' ? 'accept-terms' : 'on';
  if (typeof value === 'object') return 'port' in value ? formatHostPort(value) : value.join(',');
  const unit = NODE_OPTIONS.find((option) => option.key === key)?.value;
  if (typeof value === 'number' && unit === 'TIME') return formatDuration(value);
  return typeof value === 'number' && unit === 'SIZE' ? formatSize(value) : String(value);
}

export function recordedOptionsOf(config: NodeConfig): NodeOptions {
  const { functionUrls, functionPublicUrl } = withImplied({
    ...config,
    functionUrls: null,
    functionPublicUrl: null,
  });
  const defaults = { ...FIXED_DEFAULTS, functionUrls, functionPublicUrl };
  const given = RECORDED_OPTIONS.filter((key) => !isDeepStrictEqual(config[key], defaults[key]));
  return Object.fromEntries(given.map((key) => [key, boundedOption(textOf(key, config[key]))]));
}
