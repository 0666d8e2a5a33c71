/** A machine whose tables exist only in memory. */
import type { Machine } from '../../../../../node/worker/firewall/machine.ts';
import type { NameServer, NameServerEvents } from '../../../../../node/worker/firewall/name-server.ts';
import { EMPTY, type Ruleset } from '../../../../../node/worker/firewall/ruleset.ts';
import type { Table, TableEvents } from '../../../../../node/worker/firewall/table.ts';

type Step = 'open' | 'apply' | 'sync' | 'close';

interface FakeTable extends Table {
  readonly events: TableEvents;
  isSound: boolean;
  ruleset: Ruleset;
}

export class FakeMachine implements Machine {
  /** The tables that exist, oldest first. */
  readonly tables: FakeTable[] = [];
  /** The completed steps, each with the number of its table. */
  readonly steps: string[] = [];
  /** Runs before each step, which it can delay or fail. */
  before: (step: Step, table: number) => Promise<void> | void = () => {};
  lookup: Machine['lookup'] = async () => [];
  closeConnections: Machine['closeConnections'] = async () => {};
  listConnections: Machine['listConnections'] = async () => [];
  /** The open name servers, oldest first. */
  readonly nameServers: NameServerEvents[] = [];
  readonly readAddresses = () => ['203.0.113.2'];
  #opened = 0;

  get uids(): number[] {
    return this.tables.flatMap(({ ruleset }) => [...ruleset.users.keys()]);
  }

  get rules(): string {
    return this.tables.flatMap(({ ruleset }) => [...ruleset.chains.values()].flat()).join('\n');
  }

  /** The addresses of each name, by "TENANT NAME". */
  get sets(): Record<string, string> {
    const sets = this.tables.flatMap(({ ruleset }) => [...ruleset.sets]);
    return Object.fromEntries(sets.map(([key, addresses]) => [key, addresses.toSorted().join(' ')]));
  }

  async openNameServer(events: NameServerEvents): Promise<NameServer> {
    this.nameServers.push(events);
    const close = () => void this.nameServers.splice(this.nameServers.indexOf(events), 1);
    return { ports: [{ udp: 5301, tcp: 5302 }], close };
  }

  /** Makes a step fail, for one table or for all. */
  fail(failing: Step, only?: number): void {
    this.before = (step, table) => {
      if (step === failing && table === (only ?? table)) throw new Error('no memory');
    };
  }

  /** Delays a step until the returned function is called. */
  hold(held: Step): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.before = (step) => (step === held ? promise : undefined);
    return resolve;
  }

  async openTable(events: TableEvents): Promise<Table> {
    const number = ++this.#opened;
    const take = async (step: Step) => {
      await this.before(step, number);
      this.steps.push(`${step} ${number}`);
    };
    await take('open');
    const table: FakeTable = {
      events,
      isSound: true,
      ruleset: EMPTY,
      apply: async (ruleset) => {
        await take('apply');
        table.ruleset = ruleset;
      },
      sync: () => take('sync'),
      close: async () => {
        await take('close');
        this.tables.splice(this.tables.indexOf(table), 1);
      },
    };
    this.tables.push(table);
    return table;
  }
}
