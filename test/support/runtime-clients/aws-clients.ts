/** Runs a case under one of AWS's runtime clients, against a Runtime API on loopback. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, renameSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { lambdaVariables } from '../../../node/code/runtimes/command.ts';
import { errorAnswer, type HandlerCase, logAnswers, valueAnswer } from './case.ts';

const PYTHON = '4.2.3';
const NODE_22 = '3.3.0';
const NODE_24 = '4.0.2';
const CACHE = join(
  process.env.XDG_CACHE_HOME || join(homedir(), '.cache'),
  `fsched/runtime-clients-${PYTHON}-${NODE_22}-${NODE_24}`,
);

export async function installClients(python: string): Promise<void> {
  if (existsSync(CACHE)) return;
  const cwd = `${CACHE}.${process.pid}`;
  mkdirSync(cwd, { recursive: true });
  const run = (program: string, ...words: string[]) => promisify(execFile)(program, words, { cwd });
  await run(python, '-m', 'pip', 'install', '--quiet', '--target', 'python', `awslambdaric==${PYTHON}`);
  for (const version of [NODE_22, NODE_24]) {
    await run('npm', 'pack', '--silent', `aws-lambda-ric@${version}`);
    await run(
      'tar',
      'xf',
      `aws-lambda-ric-${version}.tgz`,
      `--one-top-level=${version}`,
      '--strip-components=1',
    );
  }
  renameSync(cwd, CACHE);
}

function commandOf(file: string, { isNode24 }: HandlerCase, python: string): [string, ...string[]] {
  if (file.endsWith('.py')) return [python, '-m', 'awslambdaric'];
  const client = join(CACHE, isNode24 ? `${NODE_24}/index.mjs` : `${NODE_22}/bin/index.mjs`);
  return [process.execPath, '--require', join(import.meta.dirname, 'native-client.cjs'), client];
}

/**
 * Runs the case under AWS's runtime client, and returns its responses.
 * @param directory holds the files of the case
 */
export async function answersOfAws(each: HandlerCase, directory: string, python: string): Promise<string[]> {
  const { files, name = 'handler', events = ['{}'] } = each;
  const [file = ''] = Object.keys(files);
  const handler = `${file.replace(/\.\w+$/, '')}.${name}`;
  const variables = lambdaVariables({
    codeDirectory: directory,
    function: { name: 'demo', version: 3, memoryBytes: 128 * 1024 ** 2 },
  });
  const answers: string[] = [];
  await using api = createServer(async (request, response) => {
    if (request.url?.endsWith('/next')) {
      if (answers.length === events.length) return void child.kill('SIGKILL');
      response.writeHead(200, {
        'Content-Type': 'application/json',
        'Lambda-Runtime-Aws-Request-Id': `call-${answers.length}`,
        'Lambda-Runtime-Deadline-Ms': Date.now() + 600_000,
        'Lambda-Runtime-Invoked-Function-Arn': variables.FSCHED_FUNCTION_ARN,
      });
      return void response.end(events[answers.length]);
    }
    const body = await text(request);
    const error = request.url?.endsWith('/error') && JSON.parse(body);
    answers.push(error ? errorAnswer(error.errorType, error.errorMessage) : valueAnswer(body));
    response.writeHead(202).end();
  });
  await once(api.listen(0, '127.0.0.1'), 'listening');
  const [program, ...words] = commandOf(file, each, python);
  const child = spawn(program, [...words, handler], {
    cwd: directory,
    env: {
      ...variables,
      ...each.environment,
      PATH: process.env.PATH,
      LANG: 'C.UTF-8',
      _HANDLER: handler,
      PYTHONPATH: join(CACHE, 'python'),
      AWS_LAMBDA_RUNTIME_API: `127.0.0.1:${(api.address() as AddressInfo).port}`,
      AWS_EC2_METADATA_DISABLED: 'true',
    },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 60_000,
  });
  const [stdout, stderr, [, signal]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  // If a client exits without a response, Lambda itself reports the error.
  if (answers.length === 0)
    answers.push(signal === null ? 'error Runtime.ExitError' : 'error Sandbox.Timedout');
  return [...answers, ...logAnswers(`${stdout}\n${stderr}`)];
}
