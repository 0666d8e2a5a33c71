/**
 * The argument template of a plain program. It is split into words before placeholders are replaced, so a value is
 * always part of exactly one argument. `{{size}}` is the literal text `{size}`. Pure.
 */

import { normalize } from 'node:path';
import { isValid } from '../../../protocols/schema/check.ts';
import { RunPath } from '../../../protocols/schema/files.ts';
import { IMAGE_WORK_DIRECTORY } from '../../../protocols/schema/oci-image.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { splitCommand } from '../../worker/command.ts';
import { readField } from './event-fields.ts';
import { isBelow } from './run-inputs.ts';

const PLACEHOLDER = /\{(\{\w+(?:\.[^{}]+)?\})\}|\{(\w+)(?:\.([^{}]+))?\}/g;
const KNOWN = '{size}, {file}, {event}, {event.FIELD}, {input.NAME} and {output.NAME}';
/** Linux limits one argument to 128 KiB. */
const MAX_ARGUMENTS_BYTES = 120 * 1024;

interface Placeholder {
  readonly kind: string;
  readonly key: string | undefined;
}

export interface Template {
  readonly words: readonly (readonly (string | Placeholder)[])[];
  /** An {output.NAME} placeholder also declares that output. */
  readonly outputs: readonly string[];
  readonly namesFile: boolean;
}

type Call = Pick<RunSpec, 'command' | 'inputSize' | 'parameters' | 'inputs'>;

export function parseTemplate(text: string): Outcome<Template, string> {
  const split = splitCommand(`_ ${text}`);
  if (!split.ok) return fail(`the argument template is invalid: ${split.error.message}`);
  const words = split.value.slice(1).map(parseWord);
  const placeholders = words.flat().filter((part) => typeof part !== 'string');
  const unknown = placeholders.find((placeholder) => !isKnown(placeholder));
  if (unknown !== undefined)
    return fail(
      `the argument template has the invalid placeholder ${format(unknown)}; use ${KNOWN}, or double the braces for literal text`,
    );
  const outputs = placeholders.flatMap(({ kind, key }) =>
    kind === 'output' && key !== undefined ? [key] : [],
  );
  return succeed({ words, outputs, namesFile: placeholders.some(({ kind }) => kind === 'file') });
}

/**
 * Returns the arguments that follow the command. The first argument is `file`, unless the command or the template
 * already names that file.
 * @param file the file to start; null for an image, which has no such file and does not start in the run's working
 * directory
 */
export function expandTemplate(
  text: string,
  file: string | null,
  call: Call,
): Outcome<readonly string[], string> {
  const template = parseTemplate(text);
  if (!template.ok) return template;
  const command = splitCommand(call.command);
  const isNamed =
    template.value.namesFile || (command.ok && command.value.some((word) => normalize(word) === file));
  const args = isNamed || file === null ? [] : [`./${file}`];
  let bytes = 0;
  for (const parts of template.value.words) {
    let word = '';
    for (const part of parts) {
      const value = typeof part === 'string' ? succeed(part) : expand(part, file, call);
      if (!value.ok) return value;
      bytes += Buffer.byteLength(value.value);
      if (bytes > MAX_ARGUMENTS_BYTES)
        return fail(
          `the arguments exceed ${MAX_ARGUMENTS_BYTES / 1024} KiB: pass large data as an input file`,
        );
      word += value.value;
    }
    args.push(word);
  }
  return succeed(args);
}

function parseWord(word: string): readonly (string | Placeholder)[] {
  const parts: (string | Placeholder)[] = [];
  let end = 0;
  for (const match of word.matchAll(PLACEHOLDER)) {
    const [whole, literal, kind = '', key] = match;
    parts.push(word.slice(end, match.index), literal ?? (/^\d/.test(kind) ? whole : { kind, key }));
    end = match.index + whole.length;
  }
  return [...parts, word.slice(end)];
}

function isKnown({ kind, key }: Placeholder): boolean {
  if (kind === 'input' || kind === 'output') return isValid(RunPath, key);
  return kind === 'event' || ((kind === 'size' || kind === 'file') && key === undefined);
}

function expand(placeholder: Placeholder, file: string | null, call: Call): Outcome<string, string> {
  const { kind, key } = placeholder;
  if (kind === 'size') return succeed(String(call.inputSize));
  if (kind === 'file')
    return file === null
      ? fail('an image has no {file}: remove it from the arguments')
      : succeed(`./${file}`);
  if (key === undefined) return succeed(call.parameters ?? '{}');
  if (kind === 'event') {
    const json = readField(call.parameters, key);
    if (json === null)
      return fail(`the function's arguments use ${format(placeholder)}: add the field ${key} to the event`);
    const value: string = json.startsWith('"') ? JSON.parse(json) : json;
    return value.includes('\0')
      ? fail(`the event field ${key} contains NUL, which an argument cannot hold`)
      : succeed(value);
  }
  if (kind === 'output' || call.inputs?.some(({ name }) => isBelow(key, name) || isBelow(name, key)))
    return succeed(`${file === null ? IMAGE_WORK_DIRECTORY : '.'}/${key}`);
  return fail(`the function's arguments use ${format(placeholder)}: add an input file named ${key}`);
}

const format = ({ kind, key }: Placeholder): string => (key === undefined ? `{${kind}}` : `{${kind}.${key}}`);
