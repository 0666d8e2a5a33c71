/** moto, which imitates many AWS services, on loopback. */
import { execFile, spawn } from 'node:child_process';
import { promisify } from 'node:util';
import { AWS_KEYS } from './elasticmq.ts';
import { eventually } from './eventually.ts';
import { installPackages } from './lambda/clients.ts';
import { ownPort } from './own-port.ts';

const PRELUDE = `import boto3, json, sys
s3, sns, sqs, events, iam = (boto3.client(name, "us-east-1", endpoint_url=sys.argv[1])
                             for name in ("s3", "sns", "sqs", "events", "iam"))
`;

export async function startMoto() {
  const PYTHONPATH = await installPackages(['moto[server]==5.2.7']);
  const port = await ownPort();
  const env = {
    PATH: process.env.PATH,
    PYTHONPATH,
    ...AWS_KEYS,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };
  const endpoint = `http://127.0.0.1:${port}`;
  const child = spawn('python3', ['-m', 'moto.server', '-H', '127.0.0.1', '-p', `${port}`], {
    env,
    stdio: 'ignore',
  });
  await eventually('moto', () => fetch(`${endpoint}/moto-api/`));
  return {
    endpoint,
    /** Runs a Python script that has boto3's clients, and returns the JSON that it prints. */
    async run(script: string) {
      const { stdout } = await promisify(execFile)('python3', ['-c', PRELUDE + script, endpoint], { env });
      return JSON.parse(stdout || 'null');
    },
    /** From now on, moto checks signatures and IAM policies. */
    authenticate: () =>
      fetch(`${endpoint}/moto-api/reset-auth`, {
        method: 'POST',
        headers: { 'content-type': 'text/plain' },
        body: '0',
      }),
    [Symbol.dispose]: () => child.kill(),
  };
}
