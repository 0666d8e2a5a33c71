/**
 * One cell of the table: a behaviour, checked for some entries in one place. The cell proves with the gateway's counters
 * that its calls were served in that place.
 *
 * A call needs a granted slot if no process is loaded, or if the daemon has just taken a loan back. A cell therefore
 * sends untagged calls just before its own, and repeats its check until one of its own calls has run on a standing loan.
 * Every repetition must pass.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type CallOptions, Client } from './client.ts';
import type { Connection } from './connection.ts';
import { ENTRIES, type Entry } from './entries.ts';
import { PATIENCE_MS, settled } from './patience.ts';
import type { Place, Site } from './site.ts';

export interface Behaviour {
  readonly name: string;
  /** Returns the reason why the behaviour does not apply, or false if it does. */
  readonly except?: (entry: Entry, place: Place) => string | false;
  /** Entries with the same key are checked together, because the check is costly or concerns what they share. */
  readonly groupBy?: (entry: Entry) => string;
  check(cell: Cell): Promise<unknown>;
}

const CLIENTS_PER_ENTRY = 4;
/** Enough simultaneous calls that a gateway borrows a slot for each client. */
const BURST = CLIENTS_PER_ENTRY;
const CALLS = 'fsched_gateway_calls_total';
const GRANTED = { path: 'forwarded' };

export class Cell {
  readonly site: Site;
  readonly entries: readonly Entry[];
  /** The first of the entries, which is the only one unless the behaviour groups them. */
  readonly entry: Entry;
  /** The untagged calls that this cell has made. */
  untagged = 0;
  #tags: string[] = [];
  #connections: Connection[] = [];
  #before = { served: 0, untagged: 0, granted: 0 };
  #wasInPlace: boolean | null = null;
  #proofs: string[] = [];

  constructor(site: Site, entries: readonly Entry[]) {
    this.site = site;
    this.entries = entries;
    this.entry = entries[0] ?? assert.fail();
  }

  /** Runs a check until its calls were served in the cell's place. */
  async inPlace(check: () => Promise<unknown>): Promise<void> {
    this.#proofs = [];
    for (const untilMs = performance.now() + PATIENCE_MS; ;) {
      const served = (await this.site.metrics())(CALLS);
      this.#before = { served, untagged: this.untagged, granted: 0 };
      [this.#tags, this.#wasInPlace] = [[], null];
      try {
        await check();
        if (await this.prove()) return;
      } finally {
        this.site.witness.releaseAll();
        for (const connection of this.#connections.splice(0)) connection.destroy();
      }
      if (performance.now() < untilMs) continue;
      const log = this.site.node.logs.slice(-4000);
      assert.fail(`none of these calls ran on a standing loan: ${this.#proofs.join('; ')}\n${log}`);
    }
  }

  /** Leaves the calls so far out of the proof. Call this before a check starts again. */
  discardCalls(): void {
    this.#tags = [];
    this.#before.granted = 0;
  }

  /** Asserts that a gateway has served the tagged calls so far, and returns whether it took the place's path. */
  async prove(): Promise<boolean> {
    const { slots } = this.site.place;
    if (this.#wasInPlace !== null) return this.#wasInPlace;
    const own = this.#tags.reduce((sum, tag) => sum + this.runsOf(tag), 0);
    assert.ok(own > 0, 'no call of this cell has run');
    const made = own + this.untagged - this.#before.untagged;
    const metrics = await settled(
      () => this.site.metrics(),
      (read) => read(CALLS) - this.#before.served >= made,
    );
    const served = metrics(CALLS) - this.#before.served;
    assert.ok(served >= made, `the gateway has served only ${served} of ${made} calls`);
    if (slots === 'granted') assert.equal(metrics(CALLS, { path: 'borrowed' }), 0);
    const granted = metrics(CALLS, GRANTED) - this.#before.granted;
    this.#proofs.push(`${own} tagged, ${granted} granted`);
    this.#wasInPlace = slots !== 'borrowed' || granted < own;
    return this.#wasInPlace;
  }

  /** Returns a tag for a call that must be served in the cell's place. */
  tag(): string {
    const tag = randomUUID();
    this.#tags.push(tag);
    return tag;
  }

  /** Returns a tag for a call that waits in its function until the witness releases it. */
  heldTag(): string {
    const tag = this.tag();
    this.site.witness.hold(tag);
    return tag;
  }

  runsOf(tag: string): number {
    return this.site.witness.count('ran', tag);
  }

  async until(event: 'ran' | 'closed', tag: string): Promise<void> {
    assert.equal(
      await settled(() => this.site.witness.count(event, tag), Boolean),
      1,
      `times that the call ${event}`,
    );
  }

  /** Opens a new connection. */
  async client(entry = this.entry, defaults: CallOptions = {}): Promise<Client> {
    const connection = await this.site.connect(entry.listener);
    this.#connections.push(connection);
    return new Client(entry, connection, { token: this.site.token, ...defaults });
  }

  /** Returns the client if its connection can take another call, and otherwise a new client. */
  async again(client: Client, defaults: CallOptions = {}): Promise<Client> {
    return client.connection.isUsable ? client : this.client(client.entry, defaults);
  }

  /** Runs `use` for several new clients of each entry at once, right after making their functions busy. */
  async each<T>(
    use: (client: Client, index: number) => Promise<T>,
    { entries = this.entries, ...defaults }: CallOptions & { readonly entries?: readonly Entry[] } = {},
  ): Promise<T[]> {
    const repeated = entries.flatMap((entry) => Array<Entry>(CLIENTS_PER_ENTRY).fill(entry));
    const clients = await Promise.all(repeated.map((entry) => this.client(entry, defaults)));
    if (this.site.place.slots === 'borrowed') {
      await this.#burst(entries, defaults);
      const [metrics] = await Promise.all([this.site.metrics(), this.#burst(entries, defaults)]);
      this.#before.granted ||= metrics(CALLS, GRANTED);
    }
    // A slow burst can outlast the time that a node gives a new connection for its first request.
    return Promise.all(clients.map(async (client, index) => use(await this.again(client, defaults), index)));
  }

  async #burst(entries: readonly Entry[], { variant = 'main' }: CallOptions): Promise<void> {
    // A WebSocket's connection cannot be used again, so its server gets plain requests.
    const plain = entries.map((entry) =>
      entry.response === 'websocket' ? (ENTRIES.find(({ program }) => program === 'server') ?? entry) : entry,
    );
    const call = (entry: Entry): Promise<unknown> =>
      this.site.withSpare(entry.listener, (spare) =>
        new Client(entry, spare, {}).ok({ token: this.site.token, variant }),
      );
    await Promise.all(plain.flatMap((entry) => Array.from({ length: BURST }, () => call(entry))));
    this.untagged += plain.length * BURST;
  }
}
