/** Reads the output or the requests of functions page by page, in the order of time, and reports what is missing. */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { addGaps, describeGap, type Gap } from '../node/api/ui/shared/gap-text.ts';
import { note } from './output.ts';

const POLL_MS = 500;
/** Following many functions takes longer pauses, to stay below the API's rate limit. */
const POLL_MS_PER_FUNCTION = 50;
/** While a log is followed, the requests that were left out are summed over this many polls. */
const POLLS_PER_SUM = 20;

export interface LogPage<Entry> {
  readonly entries: readonly Entry[];
  readonly cursor: string;
  readonly more: boolean;
  readonly gaps?: readonly Gap[];
  readonly unreachable?: readonly string[];
}

export interface PageQuery {
  readonly cursor: string | undefined;
  readonly from?: 'oldest';
}

export interface LogReading<Entry> {
  readonly what: 'logs' | 'requests';
  readonly functions: readonly string[];
  /** `all` reads from the oldest entry. `auto` does so only if the newest page is not the whole selection. */
  readonly extent: 'newest' | 'auto' | 'all';
  readonly follow: boolean;
  readonly load: (name: string, query: PageQuery) => Promise<LogPage<Entry>>;
  readonly print: (entry: Entry, name: string) => void;
  /** The note for a selection without entries. */
  readonly empty: string;
}

/** The position in one function's log. */
class Source<Entry> {
  readonly name: string;
  /** Entries that were read but not printed, oldest first. */
  unprinted: readonly Entry[] = [];
  hasMore = true;
  readonly #reading: LogReading<Entry>;
  readonly #sampled = new Map<string, Gap>();
  #cursor: string | undefined;
  #missing: readonly string[] = [];

  constructor(name: string, reading: LogReading<Entry>) {
    this.name = name;
    this.#reading = reading;
  }

  async read(): Promise<void> {
    const { load, extent, what } = this.#reading;
    let isForward = extent === 'all' || this.#cursor !== undefined;
    let page = await load(this.name, { cursor: this.#cursor, ...(isForward && { from: 'oldest' }) });
    if (page.more && !isForward && extent === 'auto') {
      isForward = true;
      page = await load(this.name, { cursor: undefined, from: 'oldest' });
    }
    const { unreachable = [], gaps = [] } = page;
    const { sampled = [], lost = [] } = Object.groupBy(gaps, ({ reason }) =>
      reason === 'sampled' ? reason : 'lost',
    );
    const missing = [
      ...unreachable.map((node) => `node ${node} did not respond, so its ${what} are missing`),
      ...lost.map((gap) => describeGap(gap, what)),
    ];
    for (const text of missing) if (!this.#missing.includes(text)) this.#note(text);
    if (page.more && !isForward) this.#note('older entries are not shown; use --since to see them');
    addGaps(this.#sampled, sampled);
    this.#missing = missing;
    this.#cursor = page.cursor;
    this.unprinted = page.entries;
    this.hasMore = page.more && isForward;
  }

  noteSampled(): void {
    for (const gap of this.#sampled.values()) this.#note(describeGap(gap, this.#reading.what));
    this.#sampled.clear();
  }

  #note(text: string): void {
    note(this.#reading.functions.length > 1 ? `${this.name}: ${text}` : text);
  }
}

/** Prints all that the sources have now, with one page of each in memory. Returns the number of entries. */
async function printMerged<Entry extends { readonly at: string }>(
  sources: readonly Source<Entry>[],
  print: LogReading<Entry>['print'],
): Promise<number> {
  let count = 0;
  for (const source of sources) source.hasMore = true;
  while (sources.some(({ hasMore }) => hasMore)) {
    for (const source of sources) while (source.hasMore && source.unprinted.length === 0) await source.read();
    // The next page of a source can have entries from the end of its current page on.
    const [until] = sources
      .flatMap(({ hasMore, unprinted }) => (hasMore && unprinted.at(-1)?.at) || [])
      .sort();
    const isDue = ({ at }: Entry): boolean => until === undefined || at <= until;
    const due = sources.flatMap(({ name, unprinted }) =>
      unprinted.filter(isDue).map((entry) => ({ entry, name })),
    );
    for (const source of sources) source.unprinted = source.unprinted.filter((entry) => !isDue(entry));
    due.sort((a, b) => Date.parse(a.entry.at) - Date.parse(b.entry.at));
    for (const { entry, name } of due) print(entry, name);
    count += due.length;
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
  return count;
}

export async function readLogs<Entry extends { readonly at: string }>(
  reading: LogReading<Entry>,
): Promise<void> {
  const sources = reading.functions.map((name) => new Source(name, reading));
  for (let polls = 0; ; polls++) {
    const count = await printMerged(sources, reading.print);
    if (polls === 0 && count === 0) note(reading.empty);
    if (polls % POLLS_PER_SUM === 0) for (const source of sources) source.noteSampled();
    if (!reading.follow) return;
    await delay(Math.max(POLL_MS, POLL_MS_PER_FUNCTION * sources.length));
  }
}
