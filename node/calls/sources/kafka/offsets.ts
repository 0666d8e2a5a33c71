/** Reads the offsets of one topic for a consumer group. */
import type { Consumer } from '@platformatic/kafka';
import type { Backlog, KafkaTopic } from '../../../../protocols/schema/event-source.ts';
import type { SourceContext } from '../types.ts';

/** The special timestamps of ListOffsets. */
const [LATEST, EARLIEST] = [-1n, -2n];

type Client = Pick<Consumer, 'listOffsets' | 'listCommittedOffsets'>;

export class Offsets {
  readonly #topic: KafkaTopic;
  readonly #context: Pick<SourceContext, 'createdAtMs' | 'onProblem'>;
  readonly #client: Client;

  constructor(topic: KafkaTopic, context: Pick<SourceContext, 'createdAtMs' | 'onProblem'>, client: Client) {
    this.#topic = topic;
    this.#context = context;
    this.#client = client;
  }

  async backlog(): Promise<Backlog> {
    const all = await this.#read();
    const messages = all.reduce((sum, { start, last }) => sum + Number(last - start), 0);
    return { messages, partitions: all.length };
  }

  /** Returns where these partitions start. */
  async startsOf(partitions: readonly number[]): Promise<Map<number, bigint>> {
    const own = (await this.#read()).filter(({ partition }) => partitions.includes(partition));
    for (const { partition, committed, first } of own)
      if (committed >= 0n && committed < first)
        this.#context.onProblem(
          `the topic's retention deleted offsets ${committed} to ${first - 1n} of partition ${partition} before they were consumed`,
        );
    return new Map(own.map(({ partition, start }) => [partition, start]));
  }

  async #read() {
    const { topic, start } = this.#topic;
    const at = async (timestamp: bigint): Promise<readonly bigint[]> =>
      (await this.#client.listOffsets({ topics: [topic], timestamp })).get(topic) ?? [];
    const partitions = [...(await at(LATEST)).keys()];
    // The committed offsets are read before the ends, so that none is beyond its end.
    const commits = (await this.#client.listCommittedOffsets({ topics: [{ topic, partitions }] })).get(topic);
    const [firsts, lasts] = [await at(EARLIEST), await at(LATEST)];
    // "Latest" means the creation of the trigger, and not the moment at which a node first gets the partition.
    const hasNew = start === 'latest' && partitions.some((partition) => (commits?.[partition] ?? -1n) < 0n);
    const created = hasNew ? await at(BigInt(this.#context.createdAtMs)) : firsts;
    return partitions.map((partition) => {
      const [first = 0n, last = 0n, committed = -1n] = [
        firsts[partition],
        lasts[partition],
        commits?.[partition],
      ];
      const initial = created[partition] ?? -1n;
      const wanted = committed >= 0n ? committed : initial >= 0n ? initial : last;
      // An offset beyond the end belongs to an earlier topic with this name.
      const isValid = wanted >= first && (wanted <= last || committed < 0n);
      return { partition, first, last, committed, start: !isValid ? first : wanted > last ? last : wanted };
    });
  }
}
