/** The Serverless Framework's `${source:address, fallback}` variables, as version 3 defines them. */
import intersects from 'semver/ranges/intersects.js';
import validRange from 'semver/ranges/valid.js';
import { parseJson, readText } from '../../../protocols/input/text.ts';
import { type Data, fieldOf, isList, isScalar, joinText, ProjectError, textOf } from '../reading/document.ts';
import type { Inputs, Reading } from '../reading/reading.ts';
import { parseYaml } from '../reading/yaml.ts';
import { type Environment, environmentOfVersion3, environmentOfVersion4 } from './dotenv.ts';
import { textAt } from './files.ts';

/**
 * Matches the start of a Serverless variable. Text without a source prefix, such as ${AWS::Region} or ${Table},
 * belongs to CloudFormation.
 */
const START = /\$\{\s*(?:[a-z][\w.-]*(?:\(|:(?!:))|\$\{)/g;
const SOURCE = /^([a-z][\w.-]*)(?:\((.*?)\))?(?::(.*))?$/s;

export class Variables {
  readonly #document: Data;
  readonly #reading: Reading;
  readonly #files = new Map<string, Data>();
  /** The framework's major version, if the project shows it. The rules of version 3 apply otherwise. */
  readonly version: 3 | 4 | undefined;
  readonly usesDotenv: boolean;
  #environment: Environment;
  /** `provider.stage`, if it was resolved before the `.env` files were loaded. */
  readonly #earlyStage: string | undefined;

  constructor(document: Data, reading: Reading) {
    const { inputs } = reading;
    this.#document = document;
    this.#reading = reading;
    this.#environment = inputs.environment;
    this.version = versionOf(document, inputs);
    const useDotenv = this.#at(document, 'useDotenv');
    this.usesDotenv = Boolean(useDotenv);
    if (this.version === 4 && useDotenv !== false) {
      const others = [useDotenv]
        .flat()
        .flatMap((path) => (typeof path === 'string' ? reading.settled(path) : []));
      if (inputs.stage === undefined) this.#earlyStage = this.#setting('provider.stage');
      this.#environment = environmentOfVersion4(inputs, this.stage, others, reading);
    } else if (this.usesDotenv) {
      // The stage selects `.env.STAGE`, but may itself be set in `.env`, so read `.env` first.
      this.#environment = environmentOfVersion3(inputs, null);
      this.#environment =
        reading.attempt(() => environmentOfVersion3(inputs, this.stage, reading)) ?? this.#environment;
    }
  }

  /** The environment of the command, with the variables of the `.env` files. */
  get environment(): Environment {
    return this.#environment;
  }

  get stage(): string {
    return this.#reading.inputs.stage ?? this.#earlyStage ?? this.#setting('provider.stage') ?? 'dev';
  }

  get region(): string {
    return this.#reading.inputs.region ?? this.#setting('provider.region') ?? 'us-east-1';
  }

  /** Expands the variables in a string. If the string is a single variable, the result keeps that variable's type. */
  readonly expand = (data: Data): Data => {
    if (typeof data !== 'string') return data;
    const parts: Data[] = [];
    let end = 0;
    for (const { index } of data.matchAll(START)) {
      if (index < end) continue;
      const isEscaped = data[index - 1] === '\\';
      parts.push(data.slice(end, isEscaped ? index - 1 : index));
      const alternatives = splitVariable(data, index + 2);
      end = alternatives.end;
      parts.push(
        isEscaped ? data.slice(index, end) : this.#reading.step(() => this.#first(alternatives.texts)),
      );
    }
    const present = [...parts, data.slice(end)].filter((part) => part !== '');
    if (present.length === 1) return present[0] ?? undefined;
    return joinText(present.map((part) => this.#text(part, data)));
  };

  /**
   * Returns the value of the first alternative that resolves. If none resolves, the user is asked for the value of the
   * first alternative.
   */
  #first(alternatives: readonly string[]): Data {
    const keys: string[] = [];
    for (const written of alternatives) {
      const [, , quoted] = /^(["'])(.*)\1$/s.exec(written) ?? [];
      if (quoted !== undefined) return this.expand(quoted);
      if (/^(?:-?\d+(?:\.\d+)?|true|false|null)$/.test(written))
        return JSON.parse(written.replace(/^0+\B/, ''));
      const isVariable = written.startsWith('${') && splitVariable(written, 2).end === written.length;
      if (isVariable) return this.expand(written);
      const key = this.#reading.settled(this.#text(this.expand(written), written));
      if (/^ssm\b/.test(key)) return this.#stored(key);
      const value = this.#reading.given(key) ?? this.#lookUp(key);
      // An empty environment variable is usually a secret that a CI job was not given, so ask the user unless there is
      // a fallback.
      const isBlank = value === '' && key.startsWith('env:') && this.#reading.given(key) === undefined;
      if (value != null && !(isBlank && alternatives.length === 1)) return value;
      keys.push(key);
    }
    // The framework fails if the file does not state these two. Their only sensible values are the effective ones.
    if (keys.includes('self:provider.stage')) return this.stage;
    if (keys.includes('self:provider.region')) return this.region;
    const [key = ''] = keys;
    const [, missing] = /^file\((.*\.(?:ya?ml|json))\)$/.exec(key) ?? [];
    if (missing !== undefined)
      throw new ProjectError(`the file ${missing} is missing or empty; create it, or correct the path`);
    if (/^(?:self|file)\b/.test(key)) return this.#reading.ask(key, 'not defined in the file');
    return this.#reading.ask(key, key.startsWith('env:') ? 'not set in the environment' : 'not given');
  }

  #lookUp(key: string): Data {
    const [, source, parameter = '', address = ''] = (SOURCE.exec(key) ?? []).map((part) => part?.trim());
    const { inputs } = this.#reading;
    if (source === undefined) throw new ProjectError(`${key} is not a variable source; put text in quotes`);
    if (key === 'self:provider.stage' && this.#earlyStage !== undefined) return this.#earlyStage;
    if (source === 'self') return this.#at(this.#document, address);
    if (source === 'env') return this.#variable(address);
    if (source === 'opt') return fieldOf({ stage: inputs.stage, region: inputs.region }, address);
    if (source === 'param') return this.#parameter(address);
    if (source === 'strToBool') return toBoolean(parameter);
    if (source === 'file' && !/\.[cm]?[jt]s["']?$/.test(parameter))
      return this.#at(this.#file(parameter.replace(/^["']|["']$/g, '')), address);
    if (key === 'sls:stage') return this.stage;
    if (key === 'aws:region') return this.region;
    // Only AWS, a plugin or a script knows whether any other variable has a value, so ask the user instead of using
    // the fallback.
    return this.#reading.ask(key, 'known only to AWS, a plugin or a script');
  }

  #variable(name: string): Data {
    const { inputs } = this.#reading;
    const value = fieldOf(this.#environment, name);
    const mayBeMissed =
      value === undefined && this.version === undefined && fieldOf(this.#document, 'useDotenv') == null;
    if (mayBeMissed && Object.hasOwn(environmentOfVersion4(inputs, inputs.stage ?? 'dev', []), name))
      this.#reading.report(
        '.env (variables)',
        'not loaded, as in version 3; set useDotenv, or frameworkVersion to 4',
      );
    return value;
  }

  /** Asks for a Parameter Store value. Like the framework, it parses a value that is a JSON object. */
  #stored(key: string): Data {
    const text = this.#reading.ask(key, 'a value in Parameter Store', true);
    const json = text.startsWith('{') && !/^ssm\(.*raw/.test(key) ? parseJson(text) : null;
    return json?.ok ? (json.value.value as Data) : text;
  }

  #parameter(name: string): Data {
    const places = [this.stage, 'default'].flatMap((stage) => [`params.${stage}`, `stages.${stage}.params`]);
    return places.reduce(
      (found: Data, place) => found ?? this.#at(this.#document, `${place}.${name}`),
      this.#reading.given(name),
    );
  }

  #at(root: Data, address: string): Data {
    const child = (parent: Data, key: string): Data => {
      if (typeof parent === 'string') this.#reading.settled(parent);
      return this.expand(isList(parent) ? parent[Number(key)] : fieldOf(parent, key));
    };
    return (address === '' ? [] : address.split('.')).reduce(child, root);
  }

  #setting(address: string): string | undefined {
    const value = this.#reading.step(() => this.#at(this.#document, address));
    return value == null ? undefined : this.#reading.settled(this.#text(value, address));
  }

  #file(path: string): Data {
    if (!this.#files.has(path)) {
      const bytes = /\.(?:ya?ml|json)$/.test(path) ? this.#reading.inputs.read(path) : null;
      this.#files.set(path, bytes === null ? this.#readText(path) : parseYaml(bytes, path, '1.2'));
    }
    return this.#files.get(path);
  }

  #readText(path: string): string | undefined {
    const bytes = this.#reading.inputs.read(path);
    if (bytes === null) return undefined;
    const text = readText(bytes);
    if (!text.ok) throw new ProjectError(`${path} ${text.error}`);
    return text.value;
  }

  #text(data: Data, written: string): string {
    if (isScalar(data)) return textOf(data);
    throw new ProjectError(`a variable in ${written} is part of a text, but its value is not text`);
  }
}

function toBoolean(text: string): boolean {
  const [, truth, falsehood] = /^["']?(?:(true|1)|(false|0))["']?$/i.exec(text) ?? [];
  if ((truth ?? falsehood) === undefined) throw new ProjectError('strToBool takes true, false, 1 or 0');
  return truth !== undefined;
}

/** Splits a variable at its top-level commas, and finds where it ends. The variable's content begins at `start`. */
function splitVariable(text: string, start: number): { readonly texts: string[]; readonly end: number } {
  const texts: string[] = [];
  let from = start;
  let depth = 0;
  let quote = '';
  for (let at = start; at < text.length; at++) {
    const character = text.charAt(at);
    if (quote !== '') quote = character === quote ? '' : quote;
    else if (character === '"' || character === "'") quote = character;
    else if (character === '{' || character === '(') depth++;
    else if (depth > 0) depth -= character === '}' || character === ')' ? 1 : 0;
    else if (character === ',' || character === '}') {
      texts.push(text.slice(from, at).trim());
      from = at + 1;
      if (character === '}') return { texts, end: from };
    }
  }
  throw new ProjectError('a variable lacks its closing brace or quote');
}

/**
 * Finds the major version of the Serverless Framework that a file is written for. Returns 3 for any earlier version
 * too, and undefined if neither the file nor package.json rules one out.
 */
function versionOf(document: Data, inputs: Inputs): 3 | 4 | undefined {
  const useDotenv = fieldOf(document, 'useDotenv');
  const hasNewKeys =
    ['stages', 'build', 'licenseKey', 'state'].some((key) => fieldOf(document, key) != null) ||
    isList(useDotenv) ||
    (typeof useDotenv === 'string' && !/^(?:\$\{.*\}|true|false)$/.test(useDotenv));
  return majorOf(fieldOf(document, 'frameworkVersion')) ?? (hasNewKeys ? 4 : installedMajor(inputs));
}

function majorOf(written: Data): 3 | 4 | undefined {
  const range = isScalar(written) ? validRange(textOf(written)) : null;
  if (range === null) return undefined;
  if (!intersects(range, '>=4.0.0')) return 3;
  return intersects(range, '<4.0.0-0') ? undefined : 4;
}

function installedMajor(inputs: Inputs): 3 | 4 | undefined {
  const json = parseJson(textAt(inputs, 'package.json') ?? '');
  const declared = (key: string) =>
    fieldOf(fieldOf(json.ok ? (json.value.value as Data) : null, key), 'serverless');
  return majorOf(declared('devDependencies') ?? declared('dependencies'));
}
