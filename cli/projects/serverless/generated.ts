/** A resource that the framework generates, with the changes that `resources` makes to it. */
import type { Section } from '../reading/section.ts';

export type GeneratedKind = 'function' | 'url' | 'schedule' | 'layer';

export class Generated {
  readonly #merged: readonly Section[];
  readonly #extensions: readonly Section[];

  /**
   * @param merged the entries of `Resources` with the resource's id, which are merged into it at every depth
   * @param extensions the entries of `extensions`, which are applied afterwards and replace whole properties
   */
  constructor(merged: readonly Section[], extensions: readonly Section[]) {
    this.#merged = merged;
    this.#extensions = extensions;
  }

  get overrides(): readonly Section[] {
    return [...this.#merged, ...this.#extensions];
  }

  get condition(): Section | undefined {
    return this.overrides.map((each) => each.get('Condition')).findLast((each) => each.isSet);
  }

  property(name: string): Section | undefined {
    return this.overrides.map((each) => each.get('Properties').get(name)).findLast((each) => each.isSet);
  }

  /** Applies the changes to a function's mappings of variables, of which later ones take precedence. */
  variables(own: readonly Section[]): readonly Section[] {
    const of = (entries: readonly Section[]): Section[] =>
      entries.map((each) => each.get('Properties').get('Environment')).filter((each) => each.isSet);
    const merged = of(this.#merged).map((each) => each.get('Variables'));
    const replaced = of(this.#extensions).at(-1);
    return replaced === undefined ? [...own, ...merged] : [replaced.get('Variables')];
  }
}
