/** A serverless.yml with its variables and CloudFormation references resolved on demand. */

import { Intrinsics } from '../aws/intrinsics.ts';
import { labelOf } from '../aws/lambda-parts.ts';
import { functionArn, resolveReference } from '../aws/references.ts';
import { type Data, fieldOf, isMapping } from '../reading/document.ts';
import type { Deployed, Reading } from '../reading/reading.ts';
import { Section } from '../reading/section.ts';
import { Generated, type GeneratedKind } from './generated.ts';
import { Variables } from './variables.ts';

/** The framework's logical id for a function or a layer, without its suffix. */
export const logicalNameOf = (key: string): string =>
  key.charAt(0).toUpperCase() + key.slice(1).replaceAll('-', 'Dash').replaceAll('_', 'Underscore');

type Entries = readonly (readonly [string, Section])[];

export class Service {
  readonly root: Section;
  readonly provider: Section;
  readonly variables: Variables;
  /** The generated resources that the reader has asked for. */
  readonly generatedIds = new Map<string, GeneratedKind>();
  /** The plain resources that events use as their authorizers. */
  readonly authorizerIds = new Set<string>();
  readonly #intrinsics: Intrinsics;
  #template: Section | undefined;

  constructor(document: Data, reading: Reading) {
    this.variables = new Variables(document, reading);
    const stack = {
      template: () => this.template,
      name: () => reading.inputs.name ?? this.provider.get('stackName').settled() ?? this.name,
      region: () => this.variables.region,
      own: (id: string, attribute: string | undefined) => this.#ownReference(id, attribute),
    };
    this.#intrinsics = new Intrinsics(reading, {
      reference: (name) => resolveReference(name, { ...stack, saved: this.#passed(name) }, reading),
      section: (name) => fieldOf(this.template.raw, name),
      expand: (data) => this.#withSubstitutions(this.variables.expand(data)),
    });
    this.root = new Section(document, '', reading, this.#intrinsics.resolve);
    this.provider = this.root.get('provider');
  }

  /** The name of the project, which also starts the names of its functions. */
  get name(): string {
    const service = this.root.get('service');
    const name = (isMapping(service.value) ? service.get('name') : service).required();
    return this.root.reading.inputs.name ?? `${name}-${this.variables.stage}`;
  }

  /** The sections of `resources` that references read, with the entries of all its parts. */
  get template(): Section {
    const merged = (name: string) =>
      Object.fromEntries(this.resources(name).map(([id, { raw }]) => [id, raw]));
    this.#template ??= this.root
      .get('resources')
      .with(
        Object.fromEntries(
          ['Parameters', 'Conditions', 'Mappings', 'Resources'].map((name) => [name, merged(name)]),
        ),
      );
    return this.#template;
  }

  /** Returns the entries of one section of `resources`, which may be a list of parts. */
  resources(name: string): Entries {
    return this.root
      .get('resources')
      .items()
      .flatMap((part) => part.get(name).entries());
  }

  generated(id: string, kind: GeneratedKind): Generated {
    this.generatedIds.set(id, kind);
    const entries = (name: string) =>
      this.resources(name).flatMap(([key, each]) => (key === id ? [each] : []));
    return new Generated(entries('Resources'), entries('extensions'));
  }

  /** Whether CloudFormation creates a resource whose condition is named by `condition`. */
  holds(condition: Section | undefined): boolean {
    const name = condition?.settled();
    if (condition === undefined || name === undefined) return true;
    if (!this.resources('Conditions').some(([key]) => key === name))
      condition.refuse(`resources.Conditions has no ${name}`);
    return this.#intrinsics.holds(name);
  }

  /** Like `holds`, but a resource that is deployed already stays if its condition needs a missing value. */
  holdsOrStays(condition: Section | undefined, isIn: (deployed: Deployed) => boolean): boolean {
    return condition?.reading.holdsOrStays(condition.path, () => this.holds(condition), isIn) ?? true;
  }

  deploys(key: string, definition: Section): boolean {
    const condition = this.functionResource(key).condition ?? definition.get('condition');
    return this.holdsOrStays(condition, ({ functions }) =>
      functions.includes(this.functionName(key, definition)),
    );
  }

  /** `functions` may be a list of mappings, one from each included file. */
  functions(): Entries {
    return this.root
      .get('functions')
      .items()
      .flatMap((part) => part.entries());
  }

  functionResource(key: string): Generated {
    return this.generated(`${logicalNameOf(key)}LambdaFunction`, 'function');
  }

  functionName(key: string, definition: Section): string {
    const stated = this.functionResource(key).property('FunctionName') ?? definition.get('name');
    const name = stated.settled() ?? `${this.name}-${key}`;
    return definition.get('url').value ? labelOf(name) : name;
  }

  plugins(): readonly Section[] {
    const plugins = this.root.get('plugins');
    return (isMapping(plugins.value) ? plugins.get('modules') : plugins).items();
  }

  uses(plugin: string): boolean {
    return this.plugins().some((each) => each.required() === plugin);
  }

  /** Whether serverless-python-requirements runs. Version 4 runs its own copy if the file has settings for it. */
  get installsRequirements(): boolean {
    if (this.uses('serverless-python-requirements')) return true;
    if (this.variables.version !== 4) return false;
    const settings = this.root.reading.unasked(() => this.root.get('custom').get('pythonRequirements').value);
    return Boolean(settings) && fieldOf(settings, 'enabled') !== false;
  }

  /** Two plugins turn text with `#{NAME}` into `Fn::Sub`. */
  #withSubstitutions(data: Data): Data {
    if (typeof data !== 'string' || !/#\{[^{}]+\}/.test(data)) return data;
    if (!this.uses('serverless-pseudo-parameters') && !this.uses('serverless-cf-vars')) return data;
    return { 'Fn::Sub': data.replace(/#(?=\{[^{}]+\})/g, '$') };
  }

  /** Returns the value that `provider.stackParameters` passes for the parameter `name`, and resolves no other. */
  #passed(name: string): ReadonlyMap<string, string> {
    const passed = this.provider
      .get('stackParameters')
      .items()
      .find((each) => each.get('ParameterKey').settled() === name);
    const value = this.root.reading.inputs.answers.has(name)
      ? undefined
      : passed?.get('ParameterValue').text();
    return new Map(value === undefined ? [] : [[name, value]]);
  }

  #ownReference(id: string, attribute: string | undefined): string | undefined {
    const found = this.functions().find(([key]) => `${logicalNameOf(key)}LambdaFunction` === id);
    if (found === undefined) return undefined;
    const name = this.functionName(...found);
    return attribute === undefined ? name : attribute === 'Arn' ? functionArn(name) : undefined;
  }
}
