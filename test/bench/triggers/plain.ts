/** The peers of `bench:triggers`: consumers with fsched's clients and batch sizes, which call no function. */
import { Consumer } from '@platformatic/kafka';
import type { ElasticMq } from '../../support/elasticmq.ts';
import type { Kafka } from '../../support/kafka.ts';

const SQS_LOOPS = 16;

/** Counts settled messages. */
export interface Progress {
  count: number;
}

export async function consumeQueue({ sqs }: ElasticMq, QueueUrl: string, progress: Progress): Promise<void> {
  const loop = async (): Promise<void> => {
    for (;;) {
      const { Messages = [] } = await sqs.receiveMessage({
        ...{ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 },
        ...{ MessageSystemAttributeNames: ['All'], MessageAttributeNames: ['All'] },
      });
      if (Messages.length === 0) return;
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }));
      await sqs.deleteMessageBatch({ QueueUrl, Entries });
      progress.count += Entries.length;
    }
  };
  await Promise.all(Array.from({ length: SQS_LOOPS }, loop));
}

/** Commits each batch. Partitions do not wait for each other's commits. */
export async function consumeTopic(
  kafka: Kafka,
  { topic, batchSize, total }: { readonly topic: string; readonly batchSize: number; readonly total: number },
  progress: Progress,
): Promise<void> {
  const consumer = new Consumer({ ...kafka.client, groupId: `plain-${Date.now()}` });
  const commits = new Map<number, Promise<void>>();
  let seen = 0;
  for await (const message of await consumer.consume({
    topics: [topic],
    mode: 'earliest',
    autocommit: false,
  })) {
    const { partition, offset } = message;
    if ((Number(offset) + 1) % batchSize === 0) {
      const commit = async (): Promise<void> => {
        await consumer.commit({ offsets: [{ topic, partition, offset: offset + 1n, leaderEpoch: -1 }] });
        progress.count += batchSize;
      };
      commits.set(partition, (commits.get(partition) ?? Promise.resolve()).then(commit));
    }
    if (++seen === total) break;
  }
  await Promise.all(commits.values());
  await consumer.close(true);
}
