/**
 * A workload defines the proposed commands and the state machine that applies them. No two commands have the same
 * bytes.
 */

import type { Restoration } from '../../../node/cluster/consensus/types.ts';
import { encodeCommand } from '../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../node/cluster/state/state-store.ts';
import type { ApplyResult } from '../../../node/cluster/state/types.ts';
import { tokenId } from '../../../protocols/proof/token-keys.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import type { ModelVersion } from '../../../protocols/schema/model.ts';
import type { RunResult, RunSpec } from '../../../protocols/schema/run.ts';
import { occurrenceKey } from '../../../protocols/schema/schedule.ts';
import type { SealedSecret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../protocols/schema/tenant.ts';
import { aPlan, aRestoration } from '../../support/builders/backups.ts';
import {
  aliasOf,
  apiTokenOf,
  joinTokenOf,
  memberOf,
  peerId,
  resultOf,
  scheduleOf,
  specOf,
  webhookOf,
} from '../../support/builders/entities.ts';
import { handlerTask } from '../../support/builders/handler-task.ts';
import { observationOf } from '../../support/builders/observation.ts';
import { aRoute, aRouteSet } from '../../support/builders/routes.ts';
import { aVolume } from '../../support/builders/volumes.ts';
import { aSource, settingsOf } from '../../unit/node/calls/sources/fixtures.ts';
import { AllocationMachine } from './allocation.ts';
import { type Prng, prng } from './prng.ts';
import { ChainMachine, type SimMachine } from './sim-machine.ts';
import type { SimNode } from './sim-node.ts';

export interface Workload {
  newMachine(): SimMachine;
  /** Returns the next command that `node` proposes. */
  nextCommand(node: SimNode): Uint8Array;
  /** Called when `node` refuses a command. */
  refused(node: SimNode, command: Uint8Array): void;
  /** Returns commands that finish all outstanding work during the recovery phase. */
  drain(leader: SimNode): readonly Uint8Array[];
  /** Checks the state after the commands of `drain` have been applied. */
  checkDrained(node: SimNode): void;
}

const NOTHING_TO_DRAIN = { refused: () => {}, drain: () => [], checkDrained: () => {} };

/** Feeds opaque bytes into a hash chain, which is cheap and detects any divergence. */
export function chainWorkload(bytes: number): Workload {
  let made = 0;
  return {
    newMachine: () => new ChainMachine(),
    ...NOTHING_TO_DRAIN,
    nextCommand: () => new TextEncoder().encode(`c${++made}`.padEnd(bytes, '.')),
  };
}

/** Applies commands of every kind, both valid and stale, to the daemon's replicated state. */
export function stateWorkload(random: Prng): Workload {
  let made = 0;
  return {
    newMachine: () => new StateStoreMachine(),
    ...NOTHING_TO_DRAIN,
    nextCommand: () => encodeCommand(drawCommand(random, ++made)),
  };
}

/** Allocates and releases cache ways through whichever node is master. */
export function allocationWorkload(random: Prng): Workload {
  let made = 0;
  const machineOf = (node: SimNode): AllocationMachine => {
    if (node.machine instanceof AllocationMachine) return node.machine;
    throw new TypeError('a machine of another workload');
  };
  return {
    newMachine: () => new AllocationMachine(random.fork()),
    nextCommand: (node) => {
      if (!node.alive) return new Uint8Array();
      const { term, ready } = node.head();
      return machineOf(node).next(++made, term, ready);
    },
    refused: (node, command) => machineOf(node).refused(command),
    drain: (leader) => machineOf(leader).drain(++made),
    checkDrained: (node) => machineOf(node).checkDrained(made),
  };
}

class StateStoreMachine implements SimMachine {
  readonly #stateStore = new StateStore({ keptFinishedRuns: 20 });

  apply(data: Uint8Array, index: number): ApplyResult {
    return this.#stateStore.apply(data, index);
  }

  reset(): void {
    this.#stateStore.reset();
  }

  snapshot(): Iterable<Uint8Array> {
    return this.#stateStore.snapshot();
  }

  restore(): Restoration {
    return this.#stateStore.restore();
  }

  digest(): string {
    return this.#stateStore.fingerprint();
  }
}

/**
 * One run in this many is a speculative attempt of the run that was created and placed `HEAD_START` commands earlier.
 */
const SPECULATION_INTERVAL = 5;
const HEAD_START = 18;
const VOLUME_INTERVAL = 29;
const PLAN_INTERVAL = 97;
const CERTIFICATE_INTERVAL = 53;

function drawCommand(random: Prng, atMs: number): Command {
  const runId = `run${random.between(Math.max(1, atMs - 60), atMs)}`;
  const node = peerId(`n${random.between(1, 5)}`);
  const attempt = random.between(1, 2);
  const fence = { runId, term: random.between(1, 4), attempt, atMs };
  const dice = random.next();
  if (atMs > 100 && atMs % 13 === 0) return drawAlias(prng(atMs), atMs);
  if (atMs > 100 && atMs % 37 === 0) return drawSource(prng(atMs), atMs);
  if (atMs > 100 && atMs % 31 === 0) return drawImage(prng(atMs), atMs);
  if (atMs > 100 && atMs % 41 === 0) return drawEventCommand(prng(atMs), atMs);
  if (atMs > 100 && atMs % VOLUME_INTERVAL === 0) return drawVolume(prng(atMs), atMs);
  if (atMs > 100 && atMs % PLAN_INTERVAL === 0) return drawPlan(prng(atMs), atMs);
  if (atMs > 100 && atMs % CERTIFICATE_INTERVAL === 0) return drawCertificate(prng(atMs));
  if (dice < 0.08) {
    return {
      type: 'member-put',
      member: memberOf(node, { addresses: [`/ip4/10.0.0.${atMs}`], joinedAtMs: atMs }),
    };
  }
  if (dice < 0.12) return drawAccessCommand(random, node, atMs);
  if (dice < 0.13) return drawKey(random, atMs);
  if (dice < 0.2) return { type: 'task-create', task: drawTask(random, atMs) };
  if (dice < 0.55) {
    const spec = drawSpec(random, atMs);
    const isSpeculative = atMs % SPECULATION_INTERVAL === 0;
    if (!isSpeculative && (atMs + HEAD_START) % SPECULATION_INTERVAL !== 0)
      return { type: 'run-create', spec, assignment: null };
    const assignment = { node, domain: 0, ways: 2, term: 1, attempt: 1, atMs };
    const rivalOf = { runId: `run${atMs - HEAD_START}`, expectedMs: 1 };
    return { type: 'run-create', spec: isSpeculative ? { ...spec, rivalOf } : spec, assignment };
  }
  if (dice < 0.7) {
    const assignment = { node, domain: 0, ways: 2, term: fence.term, attempt, atMs };
    return { type: 'run-assign', runId, assignment };
  }
  if (dice < 0.8) return { type: 'run-start', ...fence };
  if (dice < 0.88) {
    const result = random.chance(0.2) ? null : drawResult(random);
    const finish = { type: 'run-finish', ...fence, state: 'succeeded', result, error: null } as const;
    const speculativeAtMs = Number(runId.slice('run'.length)) + HEAD_START;
    return speculativeAtMs % SPECULATION_INTERVAL === 0
      ? { ...finish, term: 1, attempt: 1, rival: `run${speculativeAtMs}` }
      : finish;
  }
  if (dice < 0.92) {
    const marks = [{ excused: true, unfit: true }, { died: true }, {}] as const;
    return { type: 'run-requeue', runId, attempt, reason: 'refused', atMs, ...marks[atMs % marks.length] };
  }
  if (dice < 0.94) return { type: 'model-put', model: { ...drawModel(random, atMs), ...MODEL_FILE } };
  if (dice < 0.95 && atMs % 2 === 0)
    return {
      type: 'observations-put',
      observations: [observationOf({ taskId: `task${atMs % 3}`, inputSize: 2 ** (atMs % 24), atMs })],
    };
  if (dice < 0.95) return { type: 'model-drop', model: drawModel(random, atMs) };
  if (dice < 0.96) return { type: 'model-select', version: random.between(0, 8) };
  if (dice < 0.985) {
    if (atMs % 9 === 0)
      return {
        type: 'run-move',
        runId,
        fields: { taskId: `task${atMs % 2}`, command: 'sh', timeLimitMs: 1000 },
      };
    if (atMs % 3 === 0) return { type: 'run-expire', runId, atMs, state: 'timed_out', reason: 'too late' };
    // The result is drawn from a separate generator, so that the other random draws stay the same.
    if (atMs % 3 === 1)
      return { type: 'run-result', runId, attempt, term: fence.term, result: drawResult(prng(atMs)) };
    return { type: 'run-cancel', runId, atMs };
  }
  if (atMs % 4 === 1) return drawSchedule(atMs);
  if (atMs % 4 === 2) return drawWebhook(atMs);
  if (atMs % 4 === 0) return { type: 'runs-forget', endedBeforeMs: Math.max(0, atMs - 60), keep: 10 };
  const taskId = `task${(atMs % 30) + 1}`;
  if (atMs % 8 === 3) return { type: 'task-limit', taskId, maxRunning: atMs % 16 === 3 ? null : 3 };
  return { type: 'task-delete', taskId, keepsVersions: true };
}

/**
 * Draws an alias command with a current or stale revision. Aliases point to a dedicated version, or to tasks that
 * other commands delete.
 */
function drawAlias(random: Prng, atMs: number): Command {
  const task = { ...drawTask(random, 1), id: 'aliased', name: 'function1', secrets: [] };
  const revision = (): string => `r${random.between(1, 2)}`;
  const canary = { taskId: `task${random.between(1, 30)}`, weight: random.next() };
  const alias = aliasOf(task.name, task.id, { revision: revision(), updatedAtMs: atMs });
  const members = [1, 2, 3, 4, 5].map((n) => peerId(`n${n}`));
  return random.pick<Command>([
    { type: 'feature-level', level: SUPPORTED_LEVEL, members: [...members, peerId(`n${atMs}`)] },
    { type: 'task-create', task: { ...task, createdAtMs: atMs } },
    { type: 'alias-put', alias, replaces: null },
    { type: 'alias-put', alias: { ...alias, canary }, replaces: revision() },
    { type: 'alias-put', alias: { ...alias, taskId: null }, replaces: revision() },
    {
      type: 'alias-delete',
      key: { tenant: 'default', functionName: task.name, name: alias.name },
      revision: random.chance(0.5) ? revision() : `r${atMs}`,
    },
    { type: 'task-delete', taskId: task.id, keepsVersions: true, atMs },
    drawLambda(random, task, atMs),
    drawProject(random, atMs),
    drawRoutes(random, task, atMs),
    drawDomain(random, task, atMs),
  ]);
}

/** Draws a command for a version with an image. The layers may be reported for a task that is gone or has no image. */
/** Each id goes through its states in turn, and may replace the one before it. */
function drawVolume(random: Prng, atMs: number): Command {
  const states = [null, 'creating', 'ready', 'deleted'] as const;
  const turn = atMs / VOLUME_INTERVAL;
  const number = Math.floor(turn / states.length);
  const id = `volume${number}`;
  const [from = null, state] = states.slice(turn % states.length);
  if (!state) return { type: 'volume-forget', id };
  if (state === 'deleted' && number % 3 === 1) return { type: 'volume-marks', marks: [{ id, mark: atMs }] };
  if (state === 'deleted' && number % 3 === 2)
    return {
      type: 'volume-backups',
      results: [{ id, unsaved: { cause: 'it is damaged', savedAtMs: atMs } }],
    };
  return {
    type: 'volume-put',
    volume: aVolume({ id, state, createdAtMs: atMs }),
    from: random.chance(0.8) ? from : null,
    ...(random.chance(0.3) && { replaces: `volume${number - 1}` }),
    ...(random.chance(0.3) && { keepsFiles: true }),
  };
}

/** The revision and the key may be stale. */
function drawPlan(random: Prng, atMs: number): Command {
  const plan = aPlan({ revision: random.between(1, 3), secrets: sealedUnder(random), dueAtMs: atMs });
  return random.chance(0.8)
    ? { type: 'backup-plan-put', plan }
    : { type: 'restoration-put', restoration: aRestoration({ takenAtMs: atMs }) };
}

/** The revision and the key may be stale. */
function drawCertificate(random: Prng): Command {
  const common = { directory: 'https://ca.test/', revision: random.between(1, 2) };
  const secrets = sealedUnder(random);
  const dice = random.next();
  if (dice < 0.25) return { type: 'certificate-delete', ...common, name: 'a.test' };
  if (dice < 0.5)
    return { type: 'acme-account-put', account: { ...common, secrets, url: 'u', thumbprint: 't' } };
  const issued = { chain: 'chain', validFromMs: 1, validToMs: 2 };
  const name = { name: 'a.test', kind: 'domain', tenant: 'default' } as const;
  return {
    type: 'certificate-put',
    certificate: { ...common, ...name, secrets, issued, orderUrl: null, failure: null, updatedAtMs: 1 },
  };
}

function drawImage(random: Prng, atMs: number): Command {
  const id = `image${random.between(1, 2)}`;
  const variants = ['amd64', 'arm64'].map((architecture, index) => ({
    architecture,
    entrypoint: [],
    command: ['run'],
    environment: [],
    workingDirectory: '/',
    ports: [],
    layers: [{ diffId: String(index + 2).repeat(64), size: 1 }],
  }));
  const image = {
    source: { registry: 'registry.test', repository: 'app' },
    sha256: '0'.repeat(64),
    variants,
  };
  const task = { ...drawTask(random, atMs), id, name: 'image', secrets: [] };
  const dice = random.next();
  if (dice < 0.4)
    return {
      type: 'task-create',
      task: { ...task, deployment: { handler: null, dependencies: null, image } },
    };
  if (dice < 0.5) return { type: 'task-delete', taskId: id, keepsVersions: true, atMs };
  // No variant has the last architecture, which makes the command's bytes unique.
  const architectures = [random.pick(['amd64', 'arm64']), `other${atMs}`];
  return { type: 'task-image-stored', taskId: dice < 0.9 ? id : 'task1', architectures };
}

/** Draws a command for an event source, with a current or stale revision. Its function and its key may be gone. */
function drawSource(random: Prng, atMs: number): Command {
  const id = `source${random.between(1, 2)}`;
  if (random.chance(0.2))
    return { type: 'event-source-delete', id: random.chance(0.5) ? id : `source${atMs}` };
  const settings = settingsOf(undefined, { functionName: `function${random.between(1, 5)}` });
  const source = aSource({ id, settings, secrets: sealedUnder(random), updatedAtMs: atMs });
  return { type: 'event-source-put', source, replaces: random.chance(0.5) ? source.revision : null };
}

/** Draws a command for a domain or its grant. Other commands create and delete the targets. */
function drawDomain(random: Prng, task: Task, atMs: number): Command {
  const name = 'shop.example.com';
  const pattern = '*.example.com';
  const tenant = 'default';
  const target = random.chance(0.5)
    ? ({ type: 'function', name: task.name, alias: random.chance(0.5) ? 'live' : null } as const)
    : ({ type: 'routes', name: random.pick(['routes', 'project']) } as const);
  const dice = random.next();
  if (dice < 0.3) return { type: 'domain-grant-put', grant: { pattern, tenant, createdAtMs: atMs } };
  if (dice < 0.8) return { type: 'domain-put', domain: { name, tenant, target, updatedAtMs: atMs } };
  if (dice < 0.9) return { type: 'domain-delete', tenant, name };
  return { type: 'domain-grant-delete', pattern, force: random.chance(0.5) };
}

/** Draws a route set command. Some names deliberately collide with the project's name and with a configured URL. */
function drawRoutes(random: Prng, task: Task, atMs: number): Command {
  const name = random.pick(['routes', 'project', 'host']);
  if (random.chance(0.3)) return { type: 'routes-delete', tenant: 'default', name };
  const routes = [aRoute('GET /', { functionName: task.name })];
  return { type: 'routes-put', routeSet: aRouteSet({ name, routes, updatedAtMs: atMs }) };
}

/**
 * Draws a command for a single project, with a current or stale revision. A deployment adds a version and replaces the
 * project's alias and schedule.
 */
function drawProject(random: Prng, atMs: number): Command {
  const key = { tenant: 'default', name: 'project' };
  if (random.chance(0.2)) return { type: 'project-delete', ...key };
  const task = { ...drawTask(random, 1), id: `member${atMs}`, name: 'member', secrets: [] };
  const schedule = scheduleOf('of-project', { id: `schedule${atMs}`, createdAtMs: atMs, tenantScoped: true });
  const project = {
    ...key,
    revision: 'r1',
    functions: [{ name: task.name, taskId: task.id }],
    schedules: [{ id: schedule.id, paused: random.chance(0.5) }],
    hasRoutes: random.chance(0.5),
    deployedAtMs: atMs,
  };
  const parts = {
    tasks: [task],
    schedules: [schedule],
    aliases: [aliasOf(task.name, task.id)],
    ...(project.deployedAtMs % 3 === 0 && { ifRevisions: { aliases: ['r1'], eventSources: [] } }),
    routeSet: project.hasRoutes
      ? aRouteSet({ ...key, routes: [aRoute('GET /', { functionName: task.name })] })
      : null,
  };
  return { type: 'project-put', project, replaces: random.chance(0.5) ? 'r1' : null, ...parts };
}

/** Draws a Lambda command for the function that has the aliases: an update of $LATEST, a publication or a URL. */
function drawLambda(random: Prng, task: Task, atMs: number): Command {
  const id = `latest${random.between(1, 4)}`;
  const lambda = { state: 'unpublished', role: 'role', description: '', variables: [] } as const;
  const url = { label: 'host', authType: 'NONE', createdAtMs: atMs, updatedAtMs: atMs } as const;
  const key = { tenant: 'default', functionName: task.name, alias: random.chance(0.5) ? 'live' : null };
  return random.pick<Command>([
    { type: 'task-create', task: { ...task, id, lambda, createdAtMs: atMs } },
    { type: 'task-publish', taskId: id },
    { type: 'lambda-resource-put', resource: { ...key, tags: [], url, statements: [] }, revision: 'r1' },
  ]);
}

const EVENT_TASK = { ...handlerTask('events'), settings: { onSuccess: 'next', onFailure: 'next' } };

/** Draws a command for the asynchronous events that `drawSpec` creates. */
function drawEventCommand(random: Prng, atMs: number): Command {
  const runIds = Array.from({ length: 40 }, () => `run${random.between(1, atMs)}`);
  const kind = random.pick(['onSuccess', 'onFailure'] as const);
  const outlet = { tenant: 'default', functionName: EVENT_TASK.name, qualifier: null, kind };
  return random.pick<Command>([
    { type: 'task-create', task: EVENT_TASK },
    { type: 'deliveries-settle', outlet, runIds },
    { type: 'failed-events-remove', runIds },
  ]);
}

/** Cycles through the commands on a few schedules. `drawSpec` creates runs for their due times. */
function drawSchedule(atMs: number): Command {
  const name = `s${atMs % 3}`;
  const { id } = scheduleOf(name);
  const commands: readonly Command[] = [
    { type: 'schedule-put', schedule: scheduleOf(name, { createdAtMs: atMs }) },
    { type: 'schedule-pause', id, paused: atMs % 8 === 1, atMs },
    { type: 'schedule-skip', id, dueAtMs: atMs, reason: 'it was too late' },
    { type: 'schedule-put', schedule: scheduleOf(name, { id: `${id}${atMs}`, createdAtMs: atMs }) },
    { type: 'schedule-delete', id },
    { type: 'clock-rewind', atMs: Math.floor(atMs / 2), afterMs: Math.floor(atMs / 2) },
  ];
  return commands[Math.floor(atMs / 4) % commands.length] as Command;
}

/** Cycles through the commands on a few webhooks. */
function drawWebhook(atMs: number): Command {
  const name = `w${atMs % 3}`;
  const { id } = webhookOf(name);
  const functionName = atMs % 3 === 0 ? null : `function${atMs % 3}`;
  const settled = { type: 'webhook-settle', id, atMs } as const;
  const commands: readonly Command[] = [
    { type: 'webhook-put', webhook: webhookOf(name, { functionName, createdAtMs: atMs }) },
    { ...settled, runId: `run${Math.max(1, atMs - 10)}`, failure: null },
    { ...settled, runId: `run${Math.max(1, atMs - 20)}`, failure: 'it answered 500' },
    { type: 'webhook-secrets', id, secrets: [] },
    { type: 'webhook-delete', id },
  ];
  return commands[Math.floor(atMs / 4) % commands.length] as Command;
}

const sealedUnder = (random: Prng): readonly SealedSecret[] =>
  random.chance(0.7)
    ? []
    : [{ name: 'SECRET', size: 1, sealed: { keyId: String(random.between(1, 3)).repeat(32), box: 'AAAA' } }];

/** Draws a command that adds a cluster key, or that stores a task's secrets encrypted with a cluster key. */
const drawKey = (random: Prng, atMs: number): Command =>
  random.chance(0.5)
    ? { type: 'cluster-key-put', id: String(random.between(1, 3)).repeat(32), removals: random.between(0, 2) }
    : { type: 'task-secrets', taskId: `task${(atMs % 30) + 1}`, secrets: sealedUnder(random) };

/** Draws an access-control command: tokens, admission and removal of members, tenants or audit entries. */
function drawAccessCommand(random: Prng, node: string, atMs: number): Command {
  const token = (age: number): string => `token ${Math.max(1, atMs - random.between(0, age))}`;
  const expiresAtMs = random.chance(0.5) ? null : atMs + random.between(0, 40);
  const uses = random.chance(0.5) ? null : random.between(1, 3);
  const made = { createdAtMs: atMs, expiresAtMs };
  return random.pick<() => Command>([
    () => ({ type: 'member-remove', id: node, atMs }),
    () => ({ type: 'member-drain', id: node, drained: random.chance(0.6), atMs }),
    () => ({ type: 'master-begin', id: node, term: random.between(1, 4), atMs }),
    () => ({ type: 'member-admit', member: memberOf(node), tokenId: tokenId(token(40)), atMs }),
    () => ({ type: 'join-token-put', token: joinTokenOf(token(0), { ...made, uses }), replaces: null }),
    () => ({ type: 'join-token-put', token: joinTokenOf(token(0), made), replaces: tokenId(token(40)) }),
    () => ({
      type: 'api-token-put',
      token: apiTokenOf(token(0), made),
      replaces: random.chance(0.5) ? null : tokenId(token(40)),
    }),
    () => {
      const id = tokenId(token(40));
      if (atMs % 16 === 0) return { type: 'tokens-suspend', atMs };
      return atMs % 4 === 0 ? { type: 'token-confirm', id } : { type: 'token-revoke', id, atMs };
    },
    () => ({
      type: 'tenant-put',
      tenant: { name: tenantAt(atMs), weight: 1, limits: NO_LIMITS, createdAtMs: atMs },
    }),
    () => ({ type: 'tenant-delete', name: tenantAt(atMs) }),
    () => ({
      type: 'references-renew',
      references: { tenant: 'default', name: 'f', callers: [`${tenantAt(atMs)}/*`], calls: [] },
    }),
    () => ({
      type: 'audit',
      entry: { atMs, who: 'a', tokenId: null, node, action: 'DELETE /x', subject: 'y' },
    }),
  ])();
}

const tenantAt = (atMs: number): string => (atMs % 2 === 0 ? 'a' : 'a.b');
/** Assigns one task or run in five to a tenant. */
const ofTenant = (atMs: number): { readonly tenant?: string } =>
  atMs % 5 === 0 ? { tenant: tenantAt(atMs) } : {};

const drawResult = (random: Prng): RunResult =>
  resultOf({
    executionTimeNs: random.between(1, 3) * 1e9,
    enforcement: random.pick(['enforced', 'unenforced'] as const),
    enforcementReason: null,
    llc: random.chance(0.1) ? null : { ways: 16, wayBytes: 1024, cpuModel: 'c' },
  });

const MODEL_FILE = { sha256: '1'.repeat(64), size: 1 } as const;

const drawModel = (random: Prng, trainedAtMs: number): Omit<ModelVersion, 'version' | 'sha256' | 'size'> => {
  const score = { loss: random.next(), within: 1, waysRatio: 1, questions: 1 };
  return {
    base: random.between(0, 3),
    before: score,
    after: score,
    extent: { functions: 1, curves: 1, points: 1 },
    learned: { tasks: 1, points: 1 },
    seed: 1,
    backend: 'cpu',
    node: 'n1',
    trainedAtMs,
  };
};

const drawTask = (random: Prng, createdAtMs: number) => ({
  id: `task${random.between(1, 30)}`,
  name: `function${random.between(1, 5)}`,
  fileName: 'f.py',
  sha256: '0'.repeat(64),
  size: 1,
  command: null,
  secrets: sealedUnder(random),
  createdAtMs,
  ...ofTenant(createdAtMs),
});

const drawKeyOfRun = (number: number, atMs: number): string =>
  number > 15 ? occurrenceKey(scheduleOf(`s${number % 3}`).id, atMs) : `key${number}`;

const drawSpec = (random: Prng, createdAtMs: number): RunSpec =>
  specOf({
    id: `run${createdAtMs}`,
    taskId: `task${random.between(1, 30)}`,
    inputSize: 1,
    mode: 'INOP',
    ways: 2,
    secrets: sealedUnder(random),
    timeLimitMs: 1000,
    idempotencyKey: random.chance(0.3) ? drawKeyOfRun(random.between(1, 20), createdAtMs) : null,
    createdAtMs,
    race: true,
    ...(createdAtMs % 2 === 0 && { asyncEvent: {}, functionName: EVENT_TASK.name, parameters: '1' }),
    ...ofTenant(createdAtMs),
  });
