/** SeaweedFS from conda-forge as an S3 store on loopback. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { connectS3 } from '../../node/cluster/store/blobs/connect-s3.ts';
import type { ObjectStore } from '../../node/cluster/store/blobs/object-store.ts';
import { condaPrefix } from './conda.ts';
import { eventually } from './eventually.ts';
import { ownPort } from './own-port.ts';

const credentials = { accessKeyId: 'fsched-test', secretAccessKey: 'not-a-real-secret' };
const SERVICES = ['master', 'volume', 'filer', 's3'];
export const BUCKET = 'files';

export const installWeed = async (): Promise<string> => join(await condaPrefix('seaweedfs=4.18'), 'bin/weed');

export class SeaweedFs implements AsyncDisposable {
  readonly endpoint: string;
  readonly #directory: string;
  readonly #command: readonly string[];
  #child: ChildProcess | null = null;

  private constructor(endpoint: string, directory: string, command: readonly string[]) {
    this.endpoint = endpoint;
    this.#directory = directory;
    this.#command = command;
  }

  /** Starts the store. Also configures the AWS SDK, in this process and its children, to use only this store. */
  static async start(): Promise<SeaweedFs> {
    const program = await installWeed();
    const directory = await mkdtemp(join(tmpdir(), 'fsched-weed-'));
    const identity = {
      name: 'test',
      credentials: [{ accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }],
      actions: ['Admin', 'Read', 'Write', 'List'],
    };
    await writeFile(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }));
    const ports = new Map<string, number>();
    for (const service of SERVICES)
      for (const flag of [`${service}.port`, `${service}.port.grpc`]) ports.set(flag, await ownPort());
    const store = new SeaweedFs(`http://127.0.0.1:${ports.get('s3.port')}`, directory, [
      ...[
        program,
        'server',
        `-dir=${directory}`,
        '-ip=127.0.0.1',
        '-ip.bind=127.0.0.1',
        '-master.telemetry=false',
      ],
      ...[
        '-s3',
        `-s3.config=${directory}/s3.json`,
        '-s3.port.iceberg=0',
        `-s3.localSocket=${directory}/s3.sock`,
        `-filer.localSocket=${directory}/filer.sock`,
      ],
      ...['-volume.max=100', '-master.volumeSizeLimitMB=256'],
      ...Array.from(ports, ([flag, port]) => `-${flag}=${port}`),
    ]);
    for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
    Object.assign(process.env, {
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      AWS_ENDPOINT_URL: store.endpoint,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_CONFIG_FILE: '/dev/null',
      AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    });
    await store.resume();
    return store;
  }

  /** Starts the server, and resolves once it stores objects. */
  async resume(): Promise<void> {
    const [program = '', ...args] = this.#command;
    this.#child = spawn(program, args, { cwd: this.#directory, stdio: 'ignore' });
    const admin = new S3Client({
      endpoint: this.endpoint,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials,
    });
    const client = await this.connect();
    await eventually('the store to take an object', async () => {
      await admin.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => undefined);
      return client.put('ready', Buffer.from('ready')).then(
        () => true,
        () => false,
      );
    });
    admin.destroy();
    client.close();
  }

  connect(): Promise<ObjectStore> {
    return connectS3({ bucket: BUCKET, endpoint: this.endpoint, region: null });
  }

  /** Freezes or thaws the server. While it is frozen, connections stay open and get no response. */
  freeze(isFrozen: boolean): void {
    this.#child?.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT');
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
