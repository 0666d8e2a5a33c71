/**
 * One Kafka broker on loopback. A second listener needs TLS and SCRAM, and its users may read only topics named
 * `open*`. A third needs a client certificate.
 */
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
export const KAFKA_NEXT_LOGIN = { KAFKA_USERNAME: 'next', KAFKA_PASSWORD: 'battery-stap1e' };
const CLUSTER_ID = 'ZnNjaGVkLXRlc3Qta2FmaQ';
const ARTIFACT = 'org.apache.kafka:kafka_2.13:4.1.1';

type Produced = Omit<MessageToProduce<Buffer, Buffer, Buffer, Buffer>, 'topic'>;

const newAddress = async (): Promise<string> => `127.0.0.1:${await ownPort()}`;

/** Reading is allowed by prefix: operation 3, permission 3 and pattern type 4, for topics (2) and groups (3). */
function readRightsOf({ KAFKA_USERNAME }: typeof KAFKA_LOGIN) {
  const right = {
    principal: `User:${KAFKA_USERNAME}`,
    host: '*',
    operation: 3,
    permissionType: 3,
    resourcePatternType: 4,
  } as const;
  return [
    { ...right, resourceType: 2 as const, resourceName: 'open' },
    { ...right, resourceType: 3 as const, resourceName: 'fsched.' },
  ];
}

export class Kafka extends JavaServer {
  readonly authority = new Authority();
  broker = '';
  secureBroker = '';
  mutualBroker = '';
  #controller = '';

  get client() {
    return { clientId: 'test', bootstrapBrokers: [this.broker], retries: 20, retryDelay: 250 };
  }

  async start(): Promise<this> {
    const plain = await newAddress();
    const secure = await newAddress();
    const controller = await newAddress();
    this.broker = plain;
    this.secureBroker = secure;
    this.mutualBroker = await newAddress();
    this.#controller = controller;
    const { certFile, keyFile } = this.authority.issue({ names: 'IP:127.0.0.1' });
    writeFileSync(join(this.directory, 'server.pem'), `${readFileSync(keyFile)}${readFileSync(certFile)}`);
    writeFileSync(
      join(this.directory, 'server.properties'),
      `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@${controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://${plain},SASL_SSL://${secure},SSL://${this.mutualBroker},CONTROLLER://${controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL,CONTROLLER:PLAINTEXT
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
ssl.truststore.type=PEM
ssl.truststore.location=${this.authority.caFile}
listener.name.ssl.ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:CN=node`,
    );
    const logins = [KAFKA_LOGIN, KAFKA_NEXT_LOGIN];
    const users = logins.map(
      (each) => `SCRAM-SHA-512=[name=${each.KAFKA_USERNAME},password=${each.KAFKA_PASSWORD}]`,
    );
    await this.#format(...users.flatMap((user) => ['--add-scram', user]));
    await this.resume();
    await this.admin((admin) => admin.createAcls({ creations: logins.flatMap(readRightsOf) }));
    return this;
  }

  /** Starts a second broker of this cluster, with the id 2. */
  async addBroker(): Promise<Kafka> {
    const second = new Kafka();
    second.broker = await newAddress();
    writeFileSync(
      join(second.directory, 'server.properties'),
      `process.roles=broker
node.id=2
controller.quorum.voters=1@${this.#controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://${second.broker}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=data
broker.heartbeat.interval.ms=500`,
    );
    await second.#format();
    await second.resume();
    return second;
  }

  async revoke(login: typeof KAFKA_LOGIN): Promise<void> {
    await this.admin((admin) => admin.deleteAcls({ filters: readRightsOf(login) }));
  }

  async #format(...options: string[]): Promise<void> {
    const format = ['format', '-t', CLUSTER_ID, '-c', 'server.properties', ...options];
    const words = [...JAVA, '-cp', await classPathOf(ARTIFACT), 'kafka.tools.StorageTool', ...format];
    await promisify(execFile)('java', words, { cwd: this.directory });
  }

  async resume(): Promise<void> {
    this.spawn('-cp', await classPathOf(ARTIFACT), 'kafka.Kafka', 'server.properties');
    await eventually('Kafka', () => this.admin((admin) => admin.listTopics()));
  }

  async admin<T>(use: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = new Admin(this.client);
    return use(admin).finally(() => admin.close());
  }

  /** Creates a topic on the first broker. Kafka itself might choose a second one that has just been killed. */
  async topic(name: string, count = 1): Promise<string> {
    const assignments = Array.from({ length: count }, (_, partition) => ({ partition, brokers: [1] }));
    await this.admin((admin) =>
      admin.createTopics({ topics: [name], partitions: -1, replicas: -1, assignments }),
    );
    return name;
  }

  async send(
    topic: string,
    records: readonly Produced[],
    options: ProduceOptions<Buffer, Buffer, Buffer, Buffer> = {},
  ) {
    // A new topic's partitions get their leaders one by one, and a plain retry writes to the early ones twice.
    const producer = new Producer({ ...this.client, idempotent: true });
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
