/** The result of a finished run as JSON. */

import { isUtf8 } from 'node:buffer';
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import {
  CacheUse,
  Enforcement,
  Isolation,
  ProgramUsage,
  type Run,
  RunChoice,
  RunResult,
  RunState,
} from '../../../../protocols/schema/run.ts';
import { deferredText } from '../../../base/lib/json-writer.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { RunView } from '../../service/run-reader.ts';
import { jsonOf, jsonProperties, toJson } from '../json.ts';
import { reportedChoice } from '../why-ways.ts';
import { flag, integer, named, Timestamp, text, timestampOrNull } from './fields.ts';
import { Products, presentProducts } from './products.ts';

const guaranteed = Type.Optional(
  flag(
    'Whether the run set `max_slowdown` and had the needed ways in an enforced partition. Otherwise `at_most` does not apply. False until the run has finished.',
  ),
);
export const choice = jsonOf(
  nullable(
    Type.Object(
      { ...RunChoice.properties, guaranteed },
      {
        description:
          'How the ways were chosen for the cache of the run. Null for benchmarks and for functions without a cache curve.',
      },
    ),
  ),
);
const { pid, cpus } = jsonProperties(RunResult.properties);

const Bytes = (stream: string) =>
  nullable(
    text(
      `The exact bytes of ${stream} if it is not valid UTF-8, in which case "${stream}" contains U+FFFD. Otherwise null.`,
    ),
  );

/**
 * The original API's fields come first, under their original names. `cos` (class of service) is the number of cache
 * ways.
 */
export const Result = named('Result', {
  id: text('Id of the run.'),
  cos: integer('Last-level cache ways allocated to the run; the same as `ways`.'),
  command: Type.String(),
  input_size: Type.Integer(),
  pid,
  stdout: Type.String(),
  stderr: Type.String(),
  exit_status: nullable(
    integer('Exit code of the program: 128 + N if signal N killed it, 127 if it could not start.'),
  ),
  timestamp: nullable({ ...Timestamp, description: 'When the program started.' }),
  execution_time: Type.Object({ secs: Type.Integer(), nanos: Type.Integer() }),
  warm: nullable(flag('Whether the run used a pre-started process. Null if the node did not report it.')),
  prepared_at: nullable({
    ...Timestamp,
    description:
      "When the run's directory, file, user and ways were ready. Null if the node did not report it.",
  }),
  ended_at: nullable({
    ...Timestamp,
    description: 'When the program exited. Null if it never started.',
  }),
  usage: jsonOf(nullable(ProgramUsage)),
  node: nullable(Type.String()),
  domain: nullable(Type.Integer()),
  ways: Type.Integer(),
  enforcement: jsonOf(nullable(Enforcement)),
  enforcement_reason: nullable(Type.String()),
  cache_use: jsonOf(nullable(CacheUse)),
  bandwidth_percent: nullable(
    integer('Memory bandwidth limit of the run. Null if it had no individual limit.'),
  ),
  usual_ways: nullable(
    integer(
      'Ways that the run had for nearly all of its time, including spare ways. 0 if the number changed too often; null if it always had `ways`.',
    ),
  ),
  isolation: jsonOf(nullable(Isolation)),
  choice,
  state: jsonOf(RunState),
  error: nullable(Type.String()),
  attempts: Type.Integer(),
  cpus,
  stdout_truncated: Type.Boolean(),
  stderr_truncated: Type.Boolean(),
  stdout_base64: Bytes('stdout'),
  stderr_base64: Bytes('stderr'),
  ...Products.properties,
});
export type ResultJson = Static<typeof Result>;

export const choiceExample: Static<typeof choice> = {
  needed: 3,
  ways: 4,
  expected_slowdown: 1.01,
  at_most: 1.03,
  max_slowdown: 1.05,
  model: 'fsched',
  model_version: 2,
};

export const resultExample: ResultJson = {
  id: 'run123',
  cos: 4,
  command: 'python3',
  input_size: 1024,
  pid: 4242,
  stdout: 'sorted\n',
  stderr: '',
  exit_status: 0,
  timestamp: '2025-01-31T12:00:00.010Z',
  execution_time: { secs: 0, nanos: 15_000_000 },
  warm: false,
  prepared_at: '2025-01-31T12:00:00.008Z',
  ended_at: '2025-01-31T12:00:00.025Z',
  usage: { user_ns: 11_000_000, system_ns: 2_000_000, minor_faults: 950, peak_memory_bytes: 9_400_320 },
  node: '12D3KooWExample',
  domain: 0,
  ways: 4,
  enforcement: 'unenforced',
  enforcement_reason: 'This machine has no cache allocation.',
  cache_use: {
    samples: 3,
    occupancy_bytes: { last: 3_900_000, peak: 4_100_000, mean: 3_500_000 },
    bandwidth_bytes_per_second: null,
    local_bandwidth_bytes_per_second: null,
  },
  bandwidth_percent: null,
  usual_ways: 10,
  isolation: {
    user: '60800',
    own_user: true,
    limits: 'prlimit',
    sandbox: 'launcher',
    seccomp: true,
    network: false,
    pinned: true,
  },
  choice: choiceExample,
  state: 'succeeded',
  error: null,
  attempts: 1,
  cpus: [0, 1],
  stdout_truncated: false,
  stderr_truncated: false,
  stdout_base64: null,
  stderr_base64: null,
};

/**
 * Formats a run's result. A run that ended without a result, because it was cancelled in the queue or lost, has no
 * pid, exit status or duration.
 */
export function presentResult(view: RunView): ResultJson {
  const { run, stdout, stderr } = view;
  const { spec, assignment, result } = run;
  const ns = result?.executionTimeNs ?? 0;
  const ways = assignment?.ways ?? spec.ways;
  const outputs = { stdout: stdout ?? NOTHING, stderr: stderr ?? NOTHING };
  const cut = {
    stdout: result?.stdout.truncated ?? false,
    stderr: result?.stderr.truncated ?? false,
  };
  return {
    id: spec.id,
    cos: ways,
    command: spec.command,
    input_size: spec.inputSize,
    pid: result?.pid ?? null,
    stdout: deferredText(outputs.stdout, 'utf8'),
    stderr: deferredText(outputs.stderr, 'utf8'),
    exit_status: result?.exitStatus ?? null,
    timestamp: timestampOrNull(result?.startedAtMs ?? run.startedAtMs),
    execution_time: { secs: Math.floor(ns / 1e9), nanos: Math.round(ns % 1e9) },
    warm: result?.warm ?? null,
    prepared_at: timestampOrNull(result?.preparedAtMs ?? null),
    ended_at: timestampOrNull(endedAtMs(run)),
    usage: toJson(result?.usage ?? null),
    node: assignment?.node ?? null,
    domain: assignment?.domain ?? null,
    ways,
    enforcement: result?.enforcement ?? null,
    enforcement_reason: result?.enforcementReason ?? null,
    cache_use: toJson(result?.cacheUse ?? null),
    bandwidth_percent: result?.bandwidthPercent ?? null,
    usual_ways: result?.usualWays ?? null,
    isolation: result?.isolation ?? null,
    choice: toJson(reportedChoice(run)),
    state: run.state,
    error: run.error,
    attempts: run.attempts,
    cpus: [...(result?.cpus ?? [])],
    stdout_truncated: cut.stdout,
    stderr_truncated: cut.stderr,
    stdout_base64: bytesUnlessText(outputs.stdout, cut.stdout),
    stderr_base64: bytesUnlessText(outputs.stderr, cut.stderr),
    ...presentProducts(view),
  };
}

const NOTHING = new Uint8Array();

/**
 * Returns the output in base64, or null if the output is valid UTF-8.
 * @param isCut whether the output was truncated, in which case it may end inside a character
 */
function bytesUnlessText(bytes: Uint8Array, isCut: boolean): string | null {
  // Only the last character may be incomplete. It starts at the last byte that is not a continuation byte.
  const lastAt =
    Math.max(0, bytes.length - 4) +
    Math.max(
      0,
      bytes.subarray(-4).findLastIndex((byte) => byte >> 6 !== 2),
    );
  const last = orNull(() =>
    new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(lastAt), { stream: isCut }),
  );
  return last !== null && isUtf8(bytes.subarray(0, lastAt)) ? null : deferredText(bytes, 'base64');
}

/**
 * Returns when the program ended. The time is never later than the run's finish time, whatever duration the node
 * reported.
 */
const endedAtMs = ({ result, finishedAtMs }: Run): number | null =>
  result === null || result.pid === null || finishedAtMs === null
    ? null
    : Math.min(finishedAtMs, result.startedAtMs + Math.round(result.executionTimeNs / 1e6));
