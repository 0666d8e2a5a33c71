/** One Kafka broker on loopback. A second listener needs TLS and SCRAM, and its user may read only topics named `open*`. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Admin, type MessageToProduce, type ProduceOptions, Producer } from '@platformatic/kafka';
import { Authority } from './certificates.ts';
import { eventually } from './eventually.ts';
import { classPathOf, JAVA, JavaServer } from './java-server.ts';
import { ownPort } from './own-port.ts';

export const KAFKA_LOGIN = { KAFKA_USERNAME: 'reader', KAFKA_PASSWORD: 'c0rrect-horse' };
const ARTIFACT = 'org.apache.kafka:kafka_2.13:4.1.1';

type Produced = Omit<MessageToProduce<Buffer, Buffer, Buffer, Buffer>, 'topic'>;

export class Kafka extends JavaServer {
  readonly authority = new Authority();
  broker = '';
  secureBroker = '';

  get client() {
    return { clientId: 'test', bootstrapBrokers: [this.broker], retries: 20, retryDelay: 250 };
  }

  async start(): Promise<this> {
    const [plain, secure, controller] = [await ownPort(), await ownPort(), await ownPort()].map(
      (port) => `127.0.0.1:${port}`,
    );
    [this.broker, this.secureBroker] = [`${plain}`, `${secure}`];
    const { certFile, keyFile } = this.authority.issue({ names: 'IP:127.0.0.1' });
    writeFileSync(join(this.directory, 'server.pem'), `${readFileSync(keyFile)}${readFileSync(certFile)}`);
    writeFileSync(
      join(this.directory, 'server.properties'),
      `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@${controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://${plain},SASL_SSL://${secure},CONTROLLER://${controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
log.dirs=data
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=500
message.max.bytes=10000000
ssl.keystore.type=PEM
ssl.keystore.location=server.pem
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS`,
    );
    const login = `SCRAM-SHA-512=[name=${KAFKA_LOGIN.KAFKA_USERNAME},password=${KAFKA_LOGIN.KAFKA_PASSWORD}]`;
    const format = [
      'format',
      '-t',
      'ZnNjaGVkLXRlc3Qta2FmaQ',
      '-c',
      'server.properties',
      '--add-scram',
      login,
    ];
    const words = [...JAVA, '-cp', await classPathOf(ARTIFACT), 'kafka.tools.StorageTool', ...format];
    await promisify(execFile)('java', words, { cwd: this.directory });
    await this.resume();
    // Reading is allowed by prefix: operation 3, permission 3 and pattern type 4, for topics (2) and groups (3).
    const reader = {
      principal: 'User:reader',
      host: '*',
      operation: 3,
      permissionType: 3,
      resourcePatternType: 4,
    } as const;
    const creations = [
      { ...reader, resourceType: 2, resourceName: 'open' },
      { ...reader, resourceType: 3, resourceName: 'fsched.' },
    ] as const;
    await this.admin((admin) => admin.createAcls({ creations: [...creations] }));
    return this;
  }

  async resume(): Promise<void> {
    this.spawn('-cp', await classPathOf(ARTIFACT), 'kafka.Kafka', 'server.properties');
    await eventually('Kafka', () => this.admin((admin) => admin.listTopics()));
  }

  async admin<T>(use: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = new Admin(this.client);
    return use(admin).finally(() => admin.close());
  }

  async topic(name: string, partitions = 1): Promise<string> {
    await this.admin((admin) => admin.createTopics({ topics: [name], partitions, replicas: 1 }));
    return name;
  }

  async send(
    topic: string,
    records: readonly Produced[],
    options: ProduceOptions<Buffer, Buffer, Buffer, Buffer> = {},
  ) {
    const producer = new Producer(this.client);
    try {
      for (let at = 0; at < records.length; at += 1000)
        await producer.send({
          messages: records.slice(at, at + 1000).map((each) => ({ topic, ...each })),
          ...options,
        });
    } finally {
      await producer.close();
    }
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.authority[Symbol.dispose]();
    await super[Symbol.asyncDispose]();
  }
}
