/** Parses the arguments of `fsched alias`. Each function throws a usage error for bad input. */
import { ALIAS_NAME_RULE, parseAlias } from '../protocols/schema/alias.ts';
import { CliError, EXIT } from './exit-codes.ts';

export interface AliasPath {
  readonly name: string;
  readonly alias: string;
}

const usage = (message: string): CliError => new CliError(EXIT.USAGE, message);

export function parseReference(text: string): AliasPath {
  const parts = parseAlias(text);
  if (parts !== null) return { name: parts.functionName, alias: parts.name };
  throw usage(`${JSON.stringify(text)} is not FUNCTION@ALIAS; an alias name has ${ALIAS_NAME_RULE}`);
}

export function parseTarget(text: string): number | 'latest' {
  if (text === 'latest') return text;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw usage(`VERSION must be a version number or "latest", not ${JSON.stringify(text)}`);
}

/** Parses VERSION=PERCENT%. The percent sign is required, because "4=1" could mean 1% or 100%. */
export function parseCanary(text: string): { readonly version: number; readonly weight: number } {
  const [, version, percent] = /^([1-9]\d{0,8})=(\d+(?:\.\d+)?) ?%$/.exec(text) ?? [];
  if (percent === undefined || Number(percent) > 100)
    throw usage(
      `--canary must be VERSION=PERCENT% with 0 to 100, such as 4=10%, not ${JSON.stringify(text)}`,
    );
  return { version: Number(version), weight: Number(`${percent}e-2`) };
}
