/** Checks each execution: what caused it, as which tenant, with which version and secrets, and how often. */
import { hash } from 'node:crypto';
import { type Cause, causesOf, outcomeIn, REPLAYS, stampOf, tenantOfExecution } from './causes.ts';
import { NIGHTLY } from './draw.ts';
import { expect } from './expect.ts';
import type { Ledger, Seen } from './ledger/ledger.ts';
import { stampIn } from './ledger/sent.ts';
import type { Field, Version } from './ledger/versions.ts';

const CAUSED = 'each execution has a cause';
const ONCE = 'a cause executes once';
const REPEATS = new RegExp(`${REPLAYS.source}|retry-failed`);
const ROTATION_MS = 2000;
const MINUTE_MS = 60_000;

export function contentOf({ source, variables, launch }: Seen): Partial<Record<Field, string | null>> {
  const { secrets, volumes = [] } = launch.process;
  const file = secrets.find(({ name }) => name === 'file');
  return {
    code: hash('sha256', source),
    variable: variables.NOTE ?? null,
    secretVariable: variables.KEY ?? null,
    storedSecret: variables.STORED === undefined ? null : 'STORED',
    secretFile: file ? String(Buffer.from(file.value)) : null,
    volumes:
      volumes
        .map(({ name }) => name)
        .sort()
        .join() || null,
  };
}

function describe(seen: Seen): string {
  const { launch, input, at, id } = seen;
  const { name, version } = launch.process.function ?? {};
  const who = `${tenantOfExecution(seen)}/${name}@${version} (${launch.taskId})`;
  return `${who} executes ${id ?? launch.job.kind} at ${new Date(at).toISOString()} with ${input.slice(0, 300)}`;
}

function checkCause(ledger: Ledger, seen: Seen): Cause {
  const { taskId, process } = seen.launch;
  const causes = causesOf(ledger, seen);
  const replies = ledger.orders
    .get(stampIn(seen.input))
    ?.map(({ sent: { path, reply } }) => `${path} got ${reply.status} ${reply.text}`);
  expect(causes.length > 0, CAUSED, `${describe(seen)}; ${replies ?? 'no request has sent this'}`);
  // After a failover, a deploy in progress begins again, with another id.
  const mayBeAttempt = ({ sent: { span } }: Version): boolean =>
    causes.every(({ kind }) => kind === 'start') &&
    span.from <= seen.at &&
    seen.at <= span.until &&
    ledger.faultAt > span.from;
  const isNamed = (version: Version | null): version is Version =>
    version?.tenant === tenantOfExecution(seen) &&
    version.name === (process.function?.name ?? version.name) &&
    ((version.id ?? taskId) === taskId || mayBeAttempt(version));
  const allowed = causes.flatMap(({ kind, versions }) =>
    versions.map((each) => `${kind} of ${each && `${each.tenant}/${each.name}@${each.number}`}`),
  );
  const named = causes.flatMap((cause) =>
    cause.versions.filter(isNamed).map((version) => ({ cause, version })),
  );
  expect(
    named.length > 0,
    'a cause executes its own tenant and version',
    `${describe(seen)}, not as ${allowed.join(', ')}`,
  );
  const content = Object.entries(contentOf(seen)) as [Field, string | null][];
  const differences = named.map(({ cause, version }) =>
    content.flatMap(([field, value]) => {
      const own = field === 'secretFile' && cause.secretFile;
      const wanted = own ? [own] : ledger.versions.valuesOf(version, field);
      // The process of a run with a secret of its own starts before it gets the event.
      const isEarly = field === 'secretFile' && cause.kind === 'start' && 'runId' in seen.launch.job;
      return isEarly || wanted.includes(value)
        ? []
        : `${field} is ${value}, not ${wanted.map(String).join(' or ')}`;
    }),
  );
  const match = named[differences.findIndex(({ length }) => length === 0)];
  expect(
    match,
    'a version executes with its own code, secrets and volumes',
    `${differences.at(-1)}: ${describe(seen)}`,
  );
  return match.cause;
}

/** A process that has an old value finishes its calls. Without a master, it does not learn of a new one. */
function checkStoredSecret(ledger: Ledger, seen: Seen): void {
  const value = seen.variables.STORED;
  const sinceMs = seen.at - ROTATION_MS;
  const allowed = ledger.secrets.during(tenantOfExecution(seen), {
    from: ledger.faultAt < sinceMs ? sinceMs : 0,
    until: seen.at,
  });
  expect(
    value === undefined || allowed.includes(value),
    'a stage gets only its own stored secret, and its latest value',
    `${value}, not ${allowed.join(' or ')}: ${describe(seen)}`,
  );
}

/** A due time lies between two runs of a schedule, and before its first. */
function checkDueTime({ bindings }: Ledger, stamp: string, seen: Seen, previous: Seen | undefined): void {
  const schedules = bindings.all.filter((each) => each.stamp === stamp);
  const { offsetMs, periodMs } = schedules.every(({ body }) => body.cron === NIGHTLY.cron)
    ? NIGHTLY
    : { offsetMs: 0, periodMs: MINUTE_MS };
  const periodOf = (atMs: number): number => Math.floor((atMs - offsetMs) / periodMs);
  const sinceMs = previous?.createdAt ?? Math.min(...schedules.map(({ sent }) => sent.span.from));
  expect(
    periodOf(seen.createdAt ?? seen.at) !== periodOf(sinceMs),
    'a schedule runs once for each due time',
    describe(seen),
  );
}

/** @param earlier the executions that had the same cause */
function checkRepetition(ledger: Ledger, { kind }: Cause, seen: Seen, earlier: readonly Seen[]): void {
  const [first = seen] = earlier;
  const isSameRun = seen.id !== undefined && earlier.some(({ id }) => id === seen.id);
  expect(kind !== 'call' || earlier.length === 0, ONCE, describe(seen));
  if (ledger.restores.some((at) => at < seen.at) || kind === 'message') return;
  if (seen.launch.job.kind === 'command') expect(!isSameRun, ONCE, describe(seen));
  // A server does not learn the id of a run.
  if (
    isSameRun ||
    seen.id === undefined ||
    ledger.sentDuring(REPEATS, { from: 0, until: seen.at }).length > 0
  )
    return;
  const stamp = stampOf(seen.input, tenantOfExecution(seen)) ?? '';
  if (kind === 'schedule')
    checkDueTime(
      ledger,
      stamp,
      seen,
      earlier.findLast(({ id }) => id !== undefined),
    );
  else expect(first === seen || first.id === undefined, ONCE, `${describe(seen)}, after run ${first.id}`);
}

export class ExecutionChecks {
  readonly #ledger: Ledger;
  readonly #byCause = new Map<string | undefined, Seen[]>();
  /** The tenant and the name of the volume in each directory. */
  readonly #mounted = new Map<string, string>();
  #checked = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Checks the executions since the last call. No request may be in progress, because it could be a cause. */
  check(): void {
    const ledger = this.#ledger;
    for (const seen of ledger.executions.slice(this.#checked)) {
      const tenant = tenantOfExecution(seen);
      const cause = checkCause(ledger, seen);
      this.#checkMounts(seen);
      checkStoredSecret(ledger, seen);
      if (cause.kind === 'start') continue;
      const earlier = this.#byCause.getOrInsert(
        outcomeIn(seen.input, tenant)?.runId ?? stampOf(seen.input, tenant),
        [],
      );
      checkRepetition(ledger, cause, seen, earlier);
      earlier.push(seen);
    }
    this.#checked = ledger.executions.length;
  }

  #checkMounts(seen: Seen): void {
    for (const { name, path } of seen.launch.process.volumes ?? []) {
      const volume = `${tenantOfExecution(seen)}/${name}`;
      const first = this.#mounted.getOrInsert(seen.mounts.get(path) ?? '', volume);
      expect(first === volume, 'a volume has its own files', `${describe(seen)} in the files of ${first}`);
    }
  }
}
