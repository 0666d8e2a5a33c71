/** The table of aliases, indexed by function. */
import type { Alias, AliasKey } from '../../../protocols/schema/alias.ts';
import { RecordTable } from './table.ts';
import { type FunctionKey, keyOfFunction } from './task-versions.ts';

const functionOf = ({ functionName, tenant }: AliasKey): FunctionKey =>
  keyOfFunction({ name: functionName, tenant });

export class AliasTable extends RecordTable<'alias'> {
  readonly #byFunction = new Map<FunctionKey, Map<string, Alias>>();

  constructor() {
    super('alias', 'alias');
  }

  /** Grouped by function, oldest first. */
  all(): readonly Alias[] {
    return [...this.#byFunction.values()].flatMap((aliases) => [...aliases.values()]);
  }
  ofFunction(name: string, tenant: string): readonly Alias[] {
    return [...(this.#byFunction.get(keyOfFunction({ name, tenant }))?.values() ?? [])];
  }
  get(key: AliasKey): Alias | undefined {
    return this.#byFunction.get(functionOf(key))?.get(key.name);
  }

  put(alias: Alias): void {
    const aliases = this.#byFunction.get(functionOf(alias)) ?? new Map<string, Alias>();
    this.#byFunction.set(functionOf(alias), aliases.set(alias.name, alias));
  }
  delete(key: AliasKey): void {
    const aliases = this.#byFunction.get(functionOf(key));
    aliases?.delete(key.name);
    if (aliases?.size === 0) this.#byFunction.delete(functionOf(key));
  }

  clear(): void {
    this.#byFunction.clear();
  }
}
