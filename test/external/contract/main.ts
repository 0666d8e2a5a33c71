/**
 * Fuzzes a real daemon with requests that Schemathesis generates from its OpenAPI document, both valid and invalid:
 *
 *     npm test -- contract [--seconds N] [--seed S]
 *
 * No response may be a server error or contradict the document. Schemathesis is installed on first use. The exit code
 * is 1 if a check fails, and 69 if Schemathesis cannot be installed.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { TestCluster } from '../../support/daemon-process.ts';

const VERSION = '4.32.5';
const MISSING = 69;
const HOME = join(
  process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'),
  `fsched-ci-schemathesis-${VERSION}`,
);
const PROGRAM = join(HOME, 'bin/schemathesis');

/** Operations that cannot be called at random. Each has its own test. */
const LEFT_OUT = {
  followEvents: 'its answer has no end',
  addWorker: 'it would dial whatever it is given',
  createTrigger: 'it would dial whatever it is given',
  drainWorker: 'the only node would take no runs from then on',
  benchmarkTask: 'it answers when valgrind is done',
};

/**
 * There is no check that schema-valid input is accepted, because a cron expression or deadline may still be invalid.
 */
const CHECKS = [
  'not_a_server_error',
  'status_code_conformance',
  'content_type_conformance',
  'response_headers_conformance',
  'response_schema_conformance',
  'negative_data_rejection',
  'unsupported_method',
  'allow_header_conformance',
];

/** Returns whether Schemathesis is available. */
function install(): boolean {
  if (existsSync(PROGRAM)) return true;
  const run = (program: string, ...args: readonly string[]) =>
    spawnSync(program, args, { stdio: 'inherit' }).status === 0;
  return (
    run('python3', '-m', 'venv', '--clear', HOME) &&
    run(join(HOME, 'bin/pip'), 'install', '--quiet', `schemathesis==${VERSION}`)
  );
}

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '120' }, seed: { type: 'string' } },
});
if (!install()) {
  console.error('Schemathesis is needed: Python 3.10 or later with venv, and PyPI or a mirror of it');
  process.exit(MISSING);
}

await using cluster = await TestCluster.of(1, ['--rate-limit', 'none']);
const { rest, apiToken } = cluster.first;
// The examples in the OpenAPI document use this function.
await cluster.first.upload('my_function.mjs', 'console.log(42);\n');
const { status } = spawnSync(
  PROGRAM,
  [
    'run',
    `${rest}/openapi.json`,
    ...['--checks', CHECKS.join()],
    ...['--header', `Authorization: Bearer ${apiToken}`],
    // The coverage phase is skipped, because it takes more than ten minutes on this document.
    ...['--phases', 'examples,fuzzing', '--max-time', values.seconds],
    ...['--generation-database', 'none'],
    ...(values.seed === undefined ? [] : ['--seed', values.seed]),
    ...Object.keys(LEFT_OUT).flatMap((id) => ['--exclude-operation-id', id]),
  ],
  { cwd: HOME, stdio: 'inherit' },
);
process.exitCode = status === 0 ? 0 : 1;
