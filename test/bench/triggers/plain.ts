/** The peers of `npm run bench -- triggers`: consumers with fsched's clients and batch sizes, which call no function. */
import { Consumer } from '@platformatic/kafka';
import type { ElasticMq } from '../../support/elasticmq.ts';
import type { Kafka } from '../../support/kafka.ts';

const SQS_LOOPS = 16;

export interface Progress {
  count: number;
}

export async function consumeQueue({ sqs }: ElasticMq, QueueUrl: string, progress: Progress): Promise<void> {
  const loop = async (): Promise<void> => {
    for (;;) {
      const { Messages = [] } = await sqs.receiveMessage({
        QueueUrl,
        MaxNumberOfMessages: 10,
        WaitTimeSeconds: 1,
        MessageSystemAttributeNames: ['All'],
        MessageAttributeNames: ['All'],
      });
      if (Messages.length === 0) return;
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }));
      await sqs.deleteMessageBatch({ QueueUrl, Entries });
      progress.count += Entries.length;
    }
  };
  await Promise.all(Array.from({ length: SQS_LOOPS }, loop));
}

/** Never waits for a commit. Each commit has the latest whole batch of every partition. */
export async function consumeTopic(
  kafka: Kafka,
  { topic, batchSize, total }: { readonly topic: string; readonly batchSize: number; readonly total: number },
  progress: Progress,
): Promise<void> {
  const consumer = new Consumer({ ...kafka.client, groupId: `plain-${Date.now()}` });
  const ends = new Map<number, bigint>();
  const commit = async (): Promise<void> => {
    const offsets = [...ends].map(([partition, offset]) => ({ topic, partition, offset, leaderEpoch: -1 }));
    await consumer.commit({ offsets });
  };
  let committing: Promise<void> | null = null;
  for await (const { partition, offset } of await consumer.consume({
    topics: [topic],
    mode: 'earliest',
    autocommit: false,
  })) {
    if ((Number(offset) + 1) % batchSize === 0) {
      ends.set(partition, offset + 1n);
      committing ??= commit().finally(() => {
        committing = null;
      });
    }
    if (++progress.count === total) break;
  }
  await committing;
  await commit();
  await consumer.close(true);
}
