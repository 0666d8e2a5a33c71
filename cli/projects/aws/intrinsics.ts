/** CloudFormation's intrinsic functions and conditions. The user is asked for values that only AWS knows. */
import {
  type Data,
  fieldOf,
  isList,
  isMapping,
  isScalar,
  joinText,
  ProjectError,
  Spelling,
  textOf,
} from '../reading/document.ts';
import type { Reading } from '../reading/reading.ts';
import { Section } from '../reading/section.ts';
import { parseYaml } from '../reading/yaml.ts';

export interface Scope {
  /** The value of `Ref: NAME`, or of `Fn::GetAtt` for NAME.ATTRIBUTE. */
  readonly reference: (name: string) => Data;
  /** The template's top-level section, such as Conditions. */
  readonly section: (name: string) => Data;
  /** Resolves the file format's own variables, before any intrinsic function is evaluated. */
  readonly expand?: (data: Data) => Data;
  /** The local path of the object that a tool would upload to S3 under this key. */
  readonly artifact?: ((key: string) => string | undefined) | undefined;
}

const DYNAMIC_REFERENCE = /\{\{resolve:((ssm|ssm-secure|secretsmanager):[^{}]+)\}\}/g;

export class Intrinsics {
  readonly #reading: Reading;
  readonly #scope: Scope;
  readonly #included = new Map<string, Data>();

  constructor(reading: Reading, scope: Scope) {
    this.#reading = reading;
    this.#scope = scope;
  }

  /** Dynamic references are replaced last, because `Fn::Sub` and `Fn::Join` may assemble them. */
  readonly resolve = (data: Data): Data => {
    const value = this.#evaluate(data);
    if (typeof value !== 'string') return value;
    return value.replace(DYNAMIC_REFERENCE, (whole, key: string, service: string) =>
      this.#reading.isPending(key)
        ? whole
        : this.#reading.ask(key, 'a value stored in AWS', service !== 'ssm'),
    );
  };

  holds(condition: string): boolean {
    const definition = fieldOf(this.#evaluate(this.#scope.section('Conditions')), condition);
    if (definition === undefined) throw new ProjectError(`there is no condition ${condition}`);
    return this.#reading.step(() => this.#truth(definition));
  }

  #evaluate(written: Data): Data {
    const data = this.#scope.expand ? this.#scope.expand(written) : written;
    if (!isMapping(data)) return data;
    const keys = Object.keys(data);
    const name = keys.find((key) => key.startsWith('Fn::') || (key === 'Ref' && keys.length === 1));
    if (name === undefined) return data;
    if (keys.length > 1)
      throw new ProjectError(`${name} beside other keys is not supported; expand it in the file`);
    return this.#reading.step(() => this.#call(name, data[name]));
  }

  #call(name: string, argument: Data): Data {
    const reading = this.#reading;
    const pair = () => this.#list(argument, name, 2);
    switch (name) {
      case 'Ref':
        return this.#scope.reference(this.#settled(argument));
      case 'Fn::GetAtt':
        return this.#scope.reference(
          [argument]
            .flat()
            .map((part) => this.#settled(part))
            .join('.'),
        );
      case 'Fn::Sub':
        return isList(argument) ? this.#substitute(argument[0], argument[1]) : this.#substitute(argument, {});
      case 'Fn::Join': {
        const [separator, parts] = pair();
        const present = this.#list(parts, name).filter((part) => this.#evaluate(part) !== undefined);
        return joinText(
          present.map((part) => this.#text(part)),
          this.#text(separator),
        );
      }
      case 'Fn::Split': {
        const [separator, text] = pair();
        return this.#settled(text).split(this.#text(separator));
      }
      case 'Fn::Select': {
        const [index, items] = pair();
        const item = this.#list(items, name)[Number(this.#settled(index))];
        if (item === undefined) throw new ProjectError(`Fn::Select has no item ${this.#text(index)}`);
        return this.#evaluate(item);
      }
      case 'Fn::If': {
        const [condition, then, otherwise] = this.#list(argument, name, 3);
        return this.#evaluate(this.holds(this.#settled(condition)) ? then : otherwise);
      }
      case 'Fn::FindInMap':
        return this.#findInMap(this.#list(argument, name));
      case 'Fn::Base64':
        return Buffer.from(this.#settled(argument)).toString('base64');
      case 'Fn::Length':
        return this.#list(argument, name).length;
      case 'Fn::ToJsonString':
        return joinText([JSON.stringify(new Section(argument, name, reading, this.resolve).json())]);
      case 'Fn::ImportValue':
        return reading.ask(`import:${this.#settled(argument)}`, 'an export of another stack');
      case 'Fn::GetAZs':
        return reading
          .settled(reading.ask('Fn::GetAZs', 'availability zones, separated by commas'))
          .split(',');
      case 'Fn::Transform':
        return this.#evaluate(this.#include(argument));
      default:
        throw new ProjectError(`${name} is not supported here; write the value itself`);
    }
  }

  /** Reads the file of an `AWS::Include`, which `sam deploy` would upload first. */
  #include(transform: Data): Data {
    const name = this.#settled(fieldOf(transform, 'Name'));
    if (name !== 'AWS::Include') throw new ProjectError(`the macro ${name} runs only in CloudFormation`);
    const written = fieldOf(fieldOf(transform, 'Parameters'), 'Location');
    const key = this.#reading.unasked(() => this.#objectKey(this.#evaluate(written)));
    const location = key === undefined ? this.#evaluate(written) : this.#scope.artifact?.(key);
    if (typeof location !== 'string')
      throw new ProjectError('the included file is in S3; download it, and give its path');
    if (!this.#included.has(location)) {
      const bytes = this.#reading.inputs.read(this.#reading.settled(location));
      if (bytes === null) throw new ProjectError(`there is no file ${location}`);
      this.#included.set(location, parseYaml(bytes, location, '1.1'));
    }
    return this.#included.get(location);
  }

  /** The key in an s3:// URL or in a mapping of `Bucket` and `Key`. Undefined for a local path. */
  #objectKey(location: Data): string | undefined {
    if (typeof location === 'string') return /^s3:\/\/[^/]*\/?(.*)/s.exec(location)?.[1];
    return this.#text(fieldOf(location, 'Key') ?? '');
  }

  #truth(written: Data): boolean {
    const data = this.#scope.expand ? this.#scope.expand(written) : written;
    const [name = '', argument] = (isMapping(data) && Object.entries(data)[0]) || [];
    const operands = () => this.#list(argument, name);
    if (name === 'Condition') return this.holds(this.#settled(argument));
    if (name === 'Fn::And') return operands().every((each) => this.#truth(each));
    if (name === 'Fn::Or') return operands().some((each) => this.#truth(each));
    if (name === 'Fn::Not') return !this.#truth(this.#list(argument, name, 1)[0]);
    if (name === 'Fn::Equals') {
      const [left, right] = this.#list(argument, name, 2).map((each) => this.#settled(each));
      return left === right;
    }
    const value = this.#evaluate(data);
    const text = value instanceof Spelling ? String(value.value) : this.#settled(value);
    if (text !== 'true' && text !== 'false') throw new ProjectError('a condition must be true or false');
    return text === 'true';
  }

  #substitute(template: Data, variables: Data): string {
    // The odd parts are the names between ${ and }.
    const parts = this.#text(template).split(/\$\{([^{}]*)\}/);
    const replace = (name: string): string => {
      if (name.startsWith('!')) return `\${${name.slice(1)}}`;
      const own = fieldOf(variables, name.trim());
      return this.#text(own === undefined ? { Ref: name.trim() } : own);
    };
    return joinText(parts.map((part, index) => (index % 2 === 0 ? part : replace(part))));
  }

  #findInMap(operands: readonly Data[]): Data {
    const keys = operands.slice(0, 3).map((key) => this.#settled(key));
    const found = keys.reduce(
      (map: Data, key) => fieldOf(this.#evaluate(map), key),
      this.#scope.section('Mappings'),
    );
    const value = found ?? fieldOf(operands[3], 'DefaultValue');
    if (value === undefined) throw new ProjectError(`Mappings has no entry ${keys.join('.')}`);
    return this.#evaluate(value);
  }

  #list(data: Data, name: string, length?: number): readonly Data[] {
    const value = this.#evaluate(data);
    if (typeof value === 'string') this.#reading.settled(value);
    if (isList(value) && value.length === (length ?? value.length)) return value;
    throw new ProjectError(`${name} needs a list${length === undefined ? '' : ` of ${length}`}`);
  }

  #text(data: Data): string {
    const value = this.#evaluate(data);
    if (isScalar(value)) return textOf(value);
    throw new ProjectError(
      `a reference needs text, but has ${value == null ? 'no value' : 'a list or a mapping'}`,
    );
  }

  #settled(data: Data): string {
    return this.#reading.settled(this.#text(data));
  }
}
