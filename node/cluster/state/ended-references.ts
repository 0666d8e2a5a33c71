/** The table of the entries in functions' `callers` and `calls` whose tenant was deleted. */
import {
  callerOf,
  type FunctionReferences,
  MAX_LISTED,
  type References,
} from '../../../protocols/schema/callers.ts';
import type { RowOf } from './snapshot.ts';
import type { Name, Table } from './table.ts';

const NONE: References = { callers: [], calls: [] };

/** The key is the text of `callerOf`, because a call identifies its caller only by that. */
export class EndedReferenceTable implements Table {
  readonly rowTypes = ['ended-references'] as const;
  readonly #byCaller = new Map<string, FunctionReferences>();

  of(caller: string): References {
    return this.#byCaller.get(caller) ?? NONE;
  }

  put({ tenant, name }: Name, { callers, calls }: References): void {
    const key = callerOf({ tenant, name });
    if (callers.length + calls.length === 0) this.#byCaller.delete(key);
    else this.#byCaller.set(key, { tenant, name, callers, calls });
  }

  /** A function can have several rows, because its versions together may have more entries than one list. */
  *rows(): Iterable<RowOf<'ended-references'>> {
    for (const { callers, calls, ...owner } of this.#byCaller.values())
      for (let at = 0; at < Math.max(callers.length, calls.length); at += MAX_LISTED) {
        const part = { callers: callers.slice(at, at + MAX_LISTED), calls: calls.slice(at, at + MAX_LISTED) };
        yield { type: 'ended-references', references: { ...owner, ...part } };
      }
  }

  restore({ references }: RowOf<'ended-references'>): void {
    const { callers, calls } = this.of(callerOf(references));
    this.put(references, {
      callers: [...callers, ...references.callers],
      calls: [...calls, ...references.calls],
    });
  }

  clear(): void {
    this.#byCaller.clear();
  }
}
