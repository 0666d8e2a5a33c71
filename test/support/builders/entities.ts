/** Builders of entities for tests. Each returns a complete value, so a test sets only the fields that it is about. */

import { apiTokenHash, joinKey, tokenId } from '../../../protocols/proof/token-keys.ts';
import type { Alias } from '../../../protocols/schema/alias.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { CapacityNotice, DomainCapacity, RunShare } from '../../../protocols/schema/capacity.ts';
import type { Member, NewMember } from '../../../protocols/schema/member.ts';
import type { RunResult, RunSpec } from '../../../protocols/schema/run.ts';
import type { Schedule } from '../../../protocols/schema/schedule.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import type { ApiToken, JoinToken } from '../../../protocols/schema/token.ts';
import type { Webhook } from '../../../protocols/schema/webhook.ts';

/** A peer id that contains `name`. It has the form of an Ed25519 id, but no key belongs to it. */
export const peerId = (name: string): string =>
  `12D3KooWA${name.replace(/[^1-9A-HJ-NP-Za-km-z]/g, 'x')}`.padEnd(52, '1');

export const newMemberOf = (id: string, changes: Partial<NewMember> = {}): NewMember => ({
  id,
  name: id,
  addresses: ['/ip4/10.0.0.1/tcp/8300'],
  apiToken: null,
  ...changes,
});

export const memberOf = (id: string, changes: Partial<Member> = {}): Member => ({
  ...newMemberOf(id),
  mayVote: true,
  joinedBy: null,
  joinedAtMs: 1,
  ...changes,
});

export const joinTokenOf = (token: string, changes: Partial<JoinToken> = {}): JoinToken => ({
  id: tokenId(token),
  key: joinKey(token),
  name: 'test',
  createdAtMs: 1,
  createdBy: 'test',
  expiresAtMs: null,
  revokedAtMs: null,
  role: 'voter',
  uses: null,
  used: 0,
  ...changes,
});

export const apiTokenOf = (token: string, changes: Partial<ApiToken> = {}): ApiToken => ({
  id: tokenId(token),
  sha256: apiTokenHash(token),
  name: 'test',
  createdAtMs: 1,
  createdBy: 'test',
  expiresAtMs: null,
  revokedAtMs: null,
  scope: 'submit',
  ...changes,
});

export const webhookOf = (name: string, changes: Partial<Webhook> = {}): Webhook => ({
  id: `id-of-${name}`,
  name,
  url: 'https://example.com/hook',
  functionName: null,
  secrets: [],
  createdAtMs: 1,
  createdBy: 'test',
  ...changes,
});

/** A schedule for the task in `state/fixtures.ts`. */
export const scheduleOf = (name: string, changes: Partial<Schedule> = {}): Schedule => ({
  id: `id-of-${name}`,
  name,
  functionName: 'sort',
  cron: '*/5 * * * *',
  timezone: 'UTC',
  parameters: null,
  maxSlowdown: null,
  missed: 'once',
  overlap: 'allow',
  createdAtMs: 1,
  createdBy: 'test',
  ...changes,
});

export const domainOf = (changes: Partial<DomainCapacity> = {}): DomainCapacity => ({
  id: 0,
  cpus: [0, 1],
  ways: 16,
  freeWays: 16,
  wayBytes: 1 << 20,
  masks: { reserve: 0, foreign: 0, io: 0, pool: 0 },
  minWays: 1,
  occupancyBytes: null,
  poolBandwidthPercent: null,
  ...changes,
});

export const noticeOf = (node: string, changes: Partial<CapacityNotice> = {}): CapacityNotice => ({
  node,
  name: node,
  version: '0',
  sequence: 1,
  startedAtMs: 1,
  cpus: 2,
  cpuModel: 'test',
  memoryBytes: 1,
  freeMemoryBytes: 1,
  load1: 0,
  enforcement: 'unenforced',
  profilers: [],
  modelVersion: null,
  takesRuns: true,
  troubles: [],
  domains: [domainOf()],
  runs: [],
  ...changes,
});

/** The part of a notice for a node whose Python has this platform. */
export const withPython = (platform = 'p'): Pick<CapacityNotice, 'interpreters'> => ({
  interpreters: [{ runtime: 'python', version: '3.11.2', platform }],
});

export const shareOf = (changes: Partial<RunShare> = {}): RunShare => ({
  runId: 'r1',
  attempt: 1,
  domain: 0,
  ways: 1,
  hold: 'counted',
  mask: null,
  occupancyBytes: null,
  sensitive: true,
  ...changes,
});

export const specOf = (changes: Partial<RunSpec> = {}): RunSpec => ({
  id: 'r1',
  taskId: 't1',
  command: 'python3',
  inputSize: 100,
  parameters: null,
  droppedParameters: null,
  secrets: [],
  purpose: 'run',
  mode: 'BENCHMARKED',
  ways: 4,
  choice: null,
  pinnedTo: null,
  sensitive: true,
  measure: null,
  timeLimitMs: 60_000,
  idempotencyKey: null,
  createdAtMs: 1_000,
  ...changes,
});

const nothing = { kind: 'inline', encoding: 'utf8', data: '', size: 0, truncated: false } as const;

export const resultOf = (changes: Partial<RunResult> = {}): RunResult => ({
  pid: 7,
  exitStatus: 0,
  signal: null,
  stdout: nothing,
  stderr: nothing,
  executionTimeNs: 5_000_000,
  measurement: null,
  preparedAtMs: 1_498,
  startedAtMs: 1_500,
  usage: null,
  cpus: [0],
  enforcement: 'unenforced',
  enforcementReason: 'test',
  cacheUse: null,
  isolation: null,
  llc: null,
  ...changes,
});

export const dispatchOf = (changes: Partial<Dispatch> = {}): Dispatch => ({
  runId: 'r1',
  attempt: 1,
  term: 1,
  taskId: 't1',
  fileName: 'task.js',
  sha256: '0'.repeat(64),
  command: 'node',
  inputSize: 10,
  parameters: null,
  secrets: [],
  timeLimitMs: 60_000,
  domain: 0,
  ways: 4,
  measure: null,
  sensitive: true,
  ...changes,
});

export const profileOf = (changes: Partial<Profile> & Pick<Profile, 'taskId'>): Profile => ({
  inputSize: 1,
  command: 'python3',
  profiler: 'resctrl',
  note: null,
  ways: 16,
  wayBytes: 1,
  cpuModel: 'any',
  node: peerId('a'),
  points: [{ ways: 16, seconds: [1] }],
  measuredAtMs: 1,
  ...changes,
});

export const aliasOf = (
  functionName: string,
  taskId: string | null,
  changes: Partial<Alias> = {},
): Alias => ({
  tenant: 'default',
  functionName,
  name: 'live',
  taskId,
  description: '',
  revision: 'r1',
  createdAtMs: 1,
  updatedAtMs: 1,
  ...changes,
});
