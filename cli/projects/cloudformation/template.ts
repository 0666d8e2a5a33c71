/** A CloudFormation template with its references resolved on demand. */

import { Intrinsics } from '../aws/intrinsics.ts';
import { labelOf } from '../aws/lambda-parts.ts';
import { functionArn, resolveReference } from '../aws/references.ts';
import { type Data, fieldOf, ProjectError } from '../reading/document.ts';
import type { Reading } from '../reading/reading.ts';
import { Section } from '../reading/section.ts';
import type { Table } from '../reading/verdicts.ts';
import type { Packaged } from './packaged.ts';
import { Resources } from './resources.ts';

export const FUNCTION = 'AWS::Lambda::Function';
export const SAM_FUNCTION = 'AWS::Serverless::Function';
export const ALIAS = 'AWS::Lambda::Alias';
export const VERSION = 'AWS::Lambda::Version';
export const URL_CONFIG = 'AWS::Lambda::Url';

export interface TemplateOptions {
  readonly stackName: string;
  readonly region: string | undefined;
  /** Saved values, which replace the defaults of parameters. */
  readonly parameters: ReadonlyMap<string, string>;
  readonly packaged: Packaged | null;
  readonly verdicts: Table;
  /** The name under which messages show a resource that is not written in the file. */
  readonly places: ReadonlyMap<string, string>;
}

export class Template {
  readonly root: Section;
  readonly resources: Resources;
  readonly name: string;
  readonly region: string | undefined;
  readonly packaged: Packaged | null;

  constructor(document: Data, reading: Reading, options: TemplateOptions) {
    this.name = labelOf(options.stackName);
    this.region = options.region;
    this.packaged = options.packaged;
    const stack = {
      template: () => this.root,
      name: () => options.stackName,
      region: () => this.region,
      saved: options.parameters,
      own: (id: string, attribute: string | undefined) => this.#ownReference(id, attribute),
    };
    const intrinsics = new Intrinsics(reading, {
      reference: (name) => resolveReference(name, stack, reading),
      section: (name) => fieldOf(document, name),
      artifact: options.packaged?.artifact,
    });
    this.root = new Section(document, '', reading, intrinsics.resolve);
    const section = this.root.get('Resources');
    // Messages say Fn.Timeout for Resources.Fn.Properties.Timeout.
    for (const id of section.keys()) {
      const place = options.places.get(id) ?? id;
      section.get(id, place).get('Properties', place);
    }
    const isSupplement = section.entries().some(([, each]) => each.get('Type').raw === SAM_FUNCTION);
    this.resources = new Resources(section, {
      holds: (condition) => intrinsics.holds(condition),
      verdicts: options.verdicts,
      isSupplement,
    });
  }

  functionName(id: string): string {
    const stated = this.resources.properties(id).get('FunctionName').settled();
    if (stated === undefined) return labelOf(this.name, id);
    return this.#hasUrl(id) ? labelOf(stated) : stated;
  }

  #hasUrl(id: string): boolean {
    const { resources } = this;
    if (resources.typeOf(id) === SAM_FUNCTION) return resources.properties(id).get('FunctionUrlConfig').isSet;
    return resources
      .ofType(URL_CONFIG)
      .some((url) => this.#functionIn(resources.properties(url).get('TargetFunctionArn')) === id);
  }

  /** The function that a value refers to, directly or through an alias or a version. */
  #functionIn(section: Section): string | undefined {
    const { resources } = this;
    const id = resources.idIn(section.raw, FUNCTION, SAM_FUNCTION, ALIAS, VERSION);
    if (id === undefined || resources.typeOf(id)?.endsWith('::Function')) return id;
    return resources.idIn(resources.properties(id).get('FunctionName').raw, FUNCTION, SAM_FUNCTION);
  }

  /** A version stands for the version that is being deployed, which is also the function's newest. */
  #ownReference(id: string, attribute: string | undefined): string | undefined {
    // The constructor gets here if a reference stands in the place of a resource.
    if (this.resources === undefined) throw new ProjectError('expected a mapping of keys to values');
    const type = this.resources.typeOf(id);
    const properties = this.resources.properties(id);
    if (type === ALIAS || type === VERSION) {
      const owner = this.#functionIn(properties.get('FunctionName'));
      if (owner === undefined || !/^(?:|AliasArn|FunctionArn)$/.test(attribute ?? '')) return undefined;
      const arn = functionArn(this.functionName(owner));
      return type === ALIAS ? `${arn}:${properties.get('Name').text()}` : arn;
    }
    if (type !== FUNCTION && type !== SAM_FUNCTION) return undefined;
    const name = this.functionName(id);
    if (attribute === undefined) return name;
    if (attribute === 'Arn') return functionArn(name);
    const alias = properties.get('AutoPublishAlias').text();
    if (alias === undefined) return undefined;
    if (attribute === 'Version') return functionArn(name);
    return attribute === 'Alias' ? `${functionArn(name)}:${alias}` : undefined;
  }
}
