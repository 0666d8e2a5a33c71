/** The `Resources` of a template. It remembers which ones the readers used, and lists all others. */
import { type Data, fieldOf, isList, isMapping, ProjectError } from '../reading/document.ts';
import type { Deployed, Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { judgeValues } from '../reading/values.ts';
import { judge, type Table } from '../reading/verdicts.ts';
import { RESOURCE_VALUES } from './values.ts';
import { unusedVerdict } from './verdicts.ts';

export interface ResourcesOptions {
  /** Whether a condition of the template holds. */
  readonly holds: (condition: string) => boolean;
  /** The verdicts of the resource types that are read. */
  readonly verdicts: Table;
  /**
   * True if the file's functions are defined by SAM or the Serverless Framework. A plain resource that cannot be
   * translated is then listed instead of refused, because those functions deploy without it.
   */
  readonly isSupplement: boolean;
}

export class Resources {
  readonly reading: Reading;
  readonly #section: Section;
  readonly #options: ResourcesOptions;
  readonly #states = new Map<string, 'used' | 'left out'>();
  /** The resources that a reader asked for and whose conditions hold, even if they were left out later. */
  readonly #existing = new Set<string>();

  constructor(section: Section, options: ResourcesOptions) {
    this.reading = section.reading;
    this.#section = section;
    this.#options = options;
  }

  get isSupplement(): boolean {
    return this.#options.isSupplement;
  }

  get(id: string): Section {
    return this.#section.get(id);
  }

  typeOf(id: string | undefined): string | undefined {
    return id === undefined ? undefined : this.get(id).get('Type').text();
  }

  /** The logical ids of all resources of a type, whatever their conditions. */
  ofType(type: string | RegExp): string[] {
    const matches = (found = ''): boolean => (typeof type === 'string' ? found === type : type.test(found));
    return this.#section.entries().flatMap(([id]) => (matches(this.typeOf(id)) ? [id] : []));
  }

  used(): string[] {
    return [...this.#states].flatMap(([id, state]) => (state === 'used' ? id : []));
  }

  /** Returns a resource's properties, without marking it as used. */
  properties(id: string): Section {
    return this.get(id).get('Properties');
  }

  /**
   * Marks a resource as used and returns its properties. Returns undefined if its condition is false.
   * @param isIn finds the resource on the cluster, where it stays if its condition needs a missing value
   */
  use(id: string, isIn?: (deployed: Deployed) => boolean): Section | undefined {
    const condition = this.get(id).get('Condition');
    const name = condition.text();
    const holds = (): boolean => name === undefined || this.#options.holds(name);
    const exists = isIn ? this.reading.holdsOrStays(condition.path, holds, isIn) : holds();
    if (this.#states.get(id) !== 'left out') this.#states.set(id, exists ? 'used' : 'left out');
    if (exists) this.#existing.add(id);
    return exists ? this.properties(id) : undefined;
  }

  /** Lists a resource as a whole, if leaving it out has an effect. Its keys are not judged. */
  leaveOut(id: string, effect?: string): void {
    this.#states.set(id, 'left out');
    if (effect !== undefined) this.get(id).report(effect);
  }

  /**
   * Calls `read` for a plain resource, if its condition holds. `read` returns the effect of leaving the resource out, or
   * null if it is deployed.
   */
  read(id: string, read: (properties: Section) => string | null): void {
    this.tolerate(
      () => {
        const properties = this.use(id);
        const effect = properties && read(properties);
        if (effect) this.leaveOut(id, effect);
      },
      (effect) => this.leaveOut(id, effect),
    );
  }

  each(type: string, read: (id: string, properties: Section) => string | null): void {
    for (const id of this.ofType(type)) this.read(id, (properties) => read(id, properties));
  }

  /** Calls `read`. In a supplement, a refusal or a missing value goes to `list` instead of stopping the deploy. */
  tolerate(read: () => void, list: (effect: string) => void): void {
    const { reading } = this;
    if (!this.isSupplement) {
      reading.attempt(read);
      return;
    }
    const before = new Set(reading.questions.keys());
    const asked = (): string[] => [...reading.questions.keys()].filter((key) => !before.has(key));
    try {
      reading.attempt(read);
      if (asked().length > 0) list(`left out; it needs --param for ${asked().join(', ')}`);
    } catch (error) {
      if (!(error instanceof ProjectError)) throw error;
      list(`left out because of ${error.message}`);
    }
    for (const key of asked()) reading.questions.delete(key);
  }

  /** Stops reading a resource that needs a value which the user has not given yet. */
  requireAnswers(value: unknown): void {
    if (this.isSupplement) this.reading.settled(JSON.stringify(value));
  }

  /** The branch that `Fn::If` selects, as written. Any other value is returned as it is. */
  chosen(data: Data): Data {
    const operands = fieldOf(data, 'Fn::If');
    return isList(operands) ? this.chosen(operands[this.#options.holds(String(operands[0])) ? 1 : 2]) : data;
  }

  /** The first resource of one of these types that a value refers to. The value itself is not resolved. */
  idIn(data: Data, ...types: readonly string[]): string | undefined {
    const isWanted = (id: string): boolean => types.includes(this.typeOf(id) ?? '');
    return mentionsIn(this.chosen(data)).find(isWanted);
  }

  judge(id: string): void {
    const verdict = this.#options.verdicts[this.typeOf(id) ?? ''];
    if (verdict !== undefined) judge(this.get(id), verdict);
  }

  /** Judges the keys and values of the resources that were used, and lists the others. Call it after all readers. */
  finish(): void {
    for (const id of this.#existing) judgeValues(this.properties(id), RESOURCE_VALUES[this.typeOf(id) ?? '']);
    for (const [id, resource] of this.#section.entries()) {
      const state = this.#states.get(id);
      if (state === 'used') this.judge(id);
      else if (state === undefined) judge(resource, unusedVerdict(resource.get('Type').required()));
    }
  }
}

/** The logical ids that a value names with `Ref`, `Fn::GetAtt` or `Fn::Sub`. */
export function mentionsIn(data: Data): string[] {
  if (isList(data)) return data.flatMap(mentionsIn);
  if (!isMapping(data)) return [];
  return Object.entries(data).flatMap(([key, value]) => {
    const [first] = [value].flat();
    if (typeof first !== 'string') return mentionsIn(value);
    if (key === 'Ref' || key === 'Fn::GetAtt') return [first.replace(/\..*/, '')];
    const names = key === 'Fn::Sub' ? [...first.matchAll(/\$\{(\w+)[.}]/g)].map(([, id = '']) => id) : [];
    return [...names, ...mentionsIn(value)];
  });
}
