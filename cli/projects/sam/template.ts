/** A SAM template with its references resolved on demand, and its globals merged into the resources. */
import { type Data, fieldOf, isList, isMapping } from '../document.ts';
import { Intrinsics } from '../intrinsics.ts';
import { labelOf } from '../lambda-parts.ts';
import type { Reading } from '../reading.ts';
import { functionArn, resolveReference } from '../references.ts';
import { Section } from '../section.ts';
import { readSamConfig } from './samconfig.ts';

export const FUNCTION = 'AWS::Serverless::Function';

export class Template {
  readonly root: Section;
  readonly name: string;
  readonly region: string | undefined;
  /** The resources whose properties were read. */
  readonly used = new Map<string, Section>();
  readonly #intrinsics: Intrinsics;

  constructor(document: Data, reading: Reading) {
    const { inputs } = reading;
    const config = readSamConfig(inputs);
    const stackName = inputs.name ?? config.stackName ?? inputs.directoryName;
    this.name = labelOf(stackName);
    this.region = inputs.region ?? reading.given('AWS::Region') ?? config.region;
    const stack = {
      template: () => this.root,
      name: () => stackName,
      region: () => this.region,
      saved: config.parameters,
      own: (id: string, attribute: string | undefined) => this.#ownReference(id, attribute),
    };
    this.#intrinsics = new Intrinsics(reading, {
      reference: (name) => resolveReference(name, stack, reading),
      section: (name) => fieldOf(document, name),
    });
    this.root = new Section(document, '', reading, this.#intrinsics.resolve);
  }

  resource(id: string): Section {
    return this.root.get('Resources').get(id);
  }

  typeOf(id: string): string | undefined {
    return this.resource(id).get('Type').text();
  }

  /** Whether the resource's condition, if it has one, holds. */
  exists(id: string): boolean {
    const condition = this.resource(id).get('Condition').text();
    return condition === undefined || this.#intrinsics.holds(condition);
  }

  /** The branch that `Fn::If` selects, as written. Any other value is returned as it is. */
  chosen(data: Data): Data {
    const operands = fieldOf(data, 'Fn::If');
    return isList(operands)
      ? this.chosen(operands[this.#intrinsics.holds(String(operands[0])) ? 1 : 2])
      : data;
  }

  /** The logical id that a property names, directly or with `Ref`. */
  idIn(section: Section): string | undefined {
    const chosen = this.chosen(section.raw);
    const id = fieldOf(chosen, 'Ref') ?? chosen;
    if (id == null || id === 'AWS::NoValue') return undefined;
    return typeof id === 'string' ? id : section.refuse('expected a Ref to a resource of this template');
  }

  /** Returns a resource's properties, merged with section `kind` of Globals. An implicit API has only the globals. */
  properties(id: string, kind: 'Function' | 'Api' | 'HttpApi' | 'LayerVersion'): Section {
    const own = this.resource(id).get('Properties');
    const path = this.resource(id).isSet ? id : `Globals.${kind}`;
    const merged =
      this.used.get(id) ?? own.with(merge(this.root.get('Globals').get(kind).raw, own.raw), path);
    this.used.set(id, merged);
    return merged;
  }

  functionName(id: string): string {
    const properties = this.properties(id, 'Function');
    const stated = properties.get('FunctionName').settled();
    if (stated === undefined) return labelOf(this.name, id);
    return properties.get('FunctionUrlConfig').isSet ? labelOf(stated) : stated;
  }

  #ownReference(id: string, attribute: string | undefined): string | undefined {
    if (this.typeOf(id) !== FUNCTION) return undefined;
    const name = this.functionName(id);
    if (attribute === undefined) return name;
    if (attribute === 'Arn') return functionArn(name);
    const alias = this.properties(id, 'Function').get('AutoPublishAlias').text();
    return attribute === 'Alias' && alias !== undefined ? `${functionArn(name)}:${alias}` : undefined;
  }
}

/** SAM's rule: mappings merge, lists are appended to, and anything else is replaced. */
function merge(global: Data, own: Data): Data {
  if (own === undefined || own === null) return global ?? own;
  if (isList(global) && isList(own)) return [...global, ...own];
  if (!isMapping(global) || !isMapping(own) || isIntrinsic(global) || isIntrinsic(own)) return own;
  const keys = new Set([...Object.keys(global), ...Object.keys(own)]);
  return Object.fromEntries([...keys].map((key) => [key, merge(fieldOf(global, key), fieldOf(own, key))]));
}

const isIntrinsic = (mapping: object): boolean => /^(?:Ref|Fn::\w+)$/.test(Object.keys(mapping).join());
