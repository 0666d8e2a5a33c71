/** ElasticMQ, which imitates SQS, on loopback. Its messages survive a restart. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type SendMessageBatchRequestEntry, SQS } from '@aws-sdk/client-sqs';
import pMap from 'p-map';
import { eventually } from './eventually.ts';
import { classPathOf, JavaServer } from './java-server.ts';
import { ownPort } from './own-port.ts';

export const AWS_KEYS = { AWS_ACCESS_KEY_ID: 'fsched-test', AWS_SECRET_ACCESS_KEY: 'not-a-real-secret' };

export function sqsAt(endpoint: string): SQS {
  process.env.AWS_EC2_METADATA_DISABLED = 'true';
  const credentials = {
    accessKeyId: AWS_KEYS.AWS_ACCESS_KEY_ID,
    secretAccessKey: AWS_KEYS.AWS_SECRET_ACCESS_KEY,
  };
  return new SQS({ endpoint, region: 'us-east-1', credentials });
}

export class ElasticMq extends JavaServer {
  endpoint = '';
  sqs!: SQS;

  async start({ isDurable = true } = {}): Promise<this> {
    const port = await ownPort();
    this.endpoint = `http://127.0.0.1:${port}`;
    this.sqs = sqsAt(this.endpoint);
    writeFileSync(
      join(this.directory, 'elasticmq.conf'),
      `include classpath("application.conf")
node-address { host = "127.0.0.1", port = ${port} }
rest-sqs { bind-hostname = "127.0.0.1", bind-port = ${port} }
rest-stats.enabled = false
aws { region = us-east-1, accountId = "000000000000" }
messages-storage { enabled = ${isDurable}, uri = "jdbc:h2:${this.directory}/messages;WRITE_DELAY=0" }`,
    );
    return this.resume();
  }

  async resume(): Promise<this> {
    const path = await classPathOf('org.elasticmq:elasticmq-server_2.13:1.6.14');
    this.spawn('-Dconfig.file=elasticmq.conf', '-cp', path, 'org.elasticmq.server.Main');
    await eventually('ElasticMQ', () => this.sqs.listQueues({}));
    return this;
  }

  async queue(QueueName: string, Attributes: Record<string, string> = {}): Promise<string> {
    const fifo = QueueName.endsWith('.fifo') && { FifoQueue: 'true', ContentBasedDeduplication: 'true' };
    return String(
      (await this.sqs.createQueue({ QueueName, Attributes: { ...fifo, ...Attributes } })).QueueUrl,
    );
  }

  async send(
    QueueUrl: string,
    entries: readonly (string | Omit<SendMessageBatchRequestEntry, 'Id'>)[],
  ): Promise<void> {
    const all = entries.map((each, at) => ({
      Id: `${at}`,
      ...(typeof each === 'string' ? { MessageBody: each } : each),
    }));
    const batches = Map.groupBy(all, (_, at) => Math.floor(at / 10)).values();
    const concurrency = QueueUrl.endsWith('.fifo') ? 1 : 8;
    await pMap(batches, (Entries) => this.sqs.sendMessageBatch({ QueueUrl, Entries }), { concurrency });
  }

  /** Includes the messages that are in flight. */
  async count(QueueUrl: string): Promise<number> {
    const { Attributes: all = {} } = await this.sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] });
    return Number(all.ApproximateNumberOfMessages) + Number(all.ApproximateNumberOfMessagesNotVisible);
  }
}
