import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import { keyIdOf, open, seal } from '../../../../../node/base/secrets/sealing.ts';
import type { Probe } from '../../../../../node/calls/entries/urls/probe.ts';
import type { Bundles } from '../../../../../node/code/bundle/types.ts';
import type { SecretService } from '../../../../../node/master/access/secret-service.ts';
import type { LoadResult } from '../../../../../node/master/budgets/version-loader.ts';
import { deleteTask } from '../../../../../node/master/functions/delete-task.ts';
import type { Deployed, UpdateRequest } from '../../../../../node/master/functions/deploy-types.ts';
import { PublicGuard } from '../../../../../node/master/functions/public-guard.ts';
import { TaskService } from '../../../../../node/master/functions/task-service.ts';
import { createFunctions } from '../../../../../node/master/projects/deploy-services.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { configOf, type SettingsPatch } from '../../../../../protocols/schema/function-config.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { writeFiles } from '../../../../support/builders/directories.ts';
import { noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { offerOf, statusOf } from '../../../../support/builders/scheduling.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { NO_IMAGES } from '../../../../support/no-images.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, stateWithTask } from '../../cluster/state/fixtures.ts';

/** The node to which every run is assigned. */
export const WORKER = peerId('worker');

interface Faults {
  propose?: Awaited<ReturnType<Propose>>;
  seal?: Answer<never>;
}

const hash = (text: string) => createHash('sha256').update(text).digest('hex');

/** The master's function services over a real state store. The test plays the worker by finishing build runs. */
export function setUp(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'fsched-deploy-test-'));
  t.after(() => rmSync(root, { recursive: true }));
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const watch = new RunWatch({ stateStore, clock });
  const platforms: Record<string, string> = { a: 'x64' };
  /** The Node platform of each node, which also names its architecture. */
  const systems: Record<string, string> = {};
  /** The versions of Python on each node. The default is 3.11.2. */
  const pythons: string[] = [];
  /** The nodes that cannot make a sandbox. */
  const trustedOnly = new Set<string>();
  /** The runs that WORKER says it is executing; null while it does not respond. */
  const worker: { executing: string[] | null } = { executing: [] };
  /** A submitted run enters the run table once `committed` has resolved. */
  const admission: { committed: Promise<void> | null } = { committed: null };
  /** Results that replace those of the log and of the secret service. */
  const faults: Faults = {};
  let ids = 0;
  const common = {
    stateStore,
    clock,
    logger: silentLogger,
    random: { next: () => 0, id: () => `id-${++ids}` },
    propose: async (command: Command) => faults.propose ?? succeed(apply(command)),
    statusCache: {
      get: (node: string) =>
        statusOf(
          noticeOf(node, {
            platforms: { python: platforms[node] ?? '', ...(systems[node] && { node: systems[node] }) },
            ...(trustedOnly.has(node) && { trustedOnly: true }),
            interpreters: [
              ...(pythons.length > 0 ? pythons : ['3.11.2']).map((version) => ({
                runtime: 'python',
                version,
                platform: platforms[node] ?? '',
              })),
              ...(systems[node] ? [{ runtime: 'node', version: '26.0.0', platform: systems[node] }] : []),
            ],
          }),
        ),
    },
    blobStore: { open: async () => null, path: () => null, ingest: () => assert.fail() },
  };
  /** The result of loading a version, selected by the function's variable LOAD. */
  const loads: Record<string, LoadResult> = {
    failed: {
      type: 'failed',
      error: { type: 'ImportError', message: 'm', stack: 'the stack' },
      output: 'the \x1b[32moutput\x1b[39m',
    },
    'no-node': { type: 'no-node', reason: 'r' },
    unknown: { type: 'unknown', reason: 'r' },
  };
  const key = new Uint8Array(32);
  apply({ type: 'cluster-key-put', id: keyIdOf(key), removals: 0 });
  const secretService: Pick<SecretService, 'seal' | 'open'> = {
    seal: async (owner, secrets) => faults.seal ?? succeed(secrets.map((each) => seal(key, owner, each))),
    open: (owner, sealed) => succeed(sealed.map((each) => open(key, owner, each) ?? assert.fail())),
  };
  /** The versions that got `GET /`, with the number of runs before that. */
  const probed: { readonly version: number | undefined; readonly runs: number }[] = [];
  const unanswered = new Map<string, string>();
  /** A server responds with the status in its variable STATUS. With 0, the request cannot be sent. */
  const probe = async (task: Task): Promise<Probe> => {
    const status = Number(configOf(task).environment?.STATUS ?? 200);
    const problem = status === 0 || status >= 500 ? `GET / returned ${status}` : null;
    if (problem !== null) unanswered.set(task.id, problem);
    probed.push({ version: task.version, runs: [...stateStore.finishedRuns()].length });
    return {
      status: status || null,
      problem,
      wasSent: status > 0,
      body: '',
      output: problem ? 'Traceback' : '',
    };
  };
  const bundles: Bundles = {
    acquire: async ({ sha256 }) => succeed({ directory: join(root, sha256), entries: [], release() {} }),
  };
  /** Creates the services as a new master would. */
  const createMaster = () =>
    createFunctions(
      { buildTimeLimitMs: 1000 },
      {
        ...common,
        excluded: { warningsOf: async () => [] },
        sources: { problemOf: async () => null },
        tasks: new TaskService(
          { maxUploadBytes: 0 },
          { ...common, replicate: () => assert.fail(), secretService },
        ),
        secretService,
        load: async (id) => {
          const task = stateStore.task(id) ?? assert.fail();
          const { environment = {} } = configOf(task);
          return (
            loads[environment.LOAD ?? ''] ?? {
              type: 'loaded',
            }
          );
        },
        probe,
        unanswered: {
          has: (id) => unanswered.has(id),
          record: (id, problem) =>
            void (problem === null ? unanswered.delete(id) : unanswered.set(id, problem)),
        },
        domains: () => Object.keys(platforms).map((node) => offerOf(node)),
        images: NO_IMAGES,
        imageKeeper: { pullOf: () => assert.fail(), store: () => assert.fail() },
        files: { upload: async () => fail({ code: 'UNAVAILABLE', message: 'no uploads here' }) },
        bundles,
        publicGuard: new PublicGuard({
          ...common,
          bundles,
          load: async () => ({ type: 'loaded' }),
          probeDebugMode: async () => ({ type: 'answered', mode: null }),
        }),
        admit: async (wanted) => {
          if (admission.committed) await admission.committed;
          apply({ type: 'run-create', spec: wanted, assignment: assignment({ node: WORKER }) });
          return succeed(stateStore.run(wanted.id) ?? assert.fail());
        },
        finished: (id, signal) => watch.finished(id, signal),
        history: {
          withKeys: async (keys) =>
            new Map(
              keys.flatMap((each) => {
                const run = stateStore.runWithKey(each);
                return run ? [[each, run] as const] : [];
              }),
            ),
        },
        isExecuting: async (_node, id) => worker.executing?.includes(id) ?? null,
        neededWays: () => undefined,
        discard: (id) => deleteTask({ id, force: true }, { ...common, cancel: () => assert.fail() }),
      },
    );
  const functions = createMaster();

  /** Adds an unpacked bundle, and returns its hash. */
  function store(files: Readonly<Record<string, string>>): string {
    const sha256 = hash(String(++ids));
    writeFiles(join(root, sha256), files);
    return sha256;
  }

  const answers: Deployed[] = [];

  async function deploy(
    requirements: string,
    { tenant = 'default', upgrade = false, config = {}, files = {}, more = {} } = {},
  ) {
    const sha256 = store({
      'app.py': 'def handler(event):\n    pass\n',
      'requirements.txt': requirements,
      ...files,
    });
    apply({ type: 'file-put', file: { tenant, sha256, size: 1, uploadedAtMs: 0 } });
    const answer = await functions.deploy(
      { tenant, sha256, upgrade, fileName: 'f.zip', config, secrets: [], ...more },
      sha256,
      null,
    );
    if (!answer.ok) return answer.error.code;
    assert.ok('task' in answer.value);
    answers.push(answer.value);
    return `${answer.value.task.version} ${answer.value.build}`;
  }

  /** Finishes the next build run with this product as its output. A null product fails the run. */
  async function build(product: string | null) {
    const { spec: own } = await eventually('a build', () => stateStore.activeRuns()[0]);
    const files = product === null ? [] : [{ name: own.outputs?.[0] ?? '', sha256: hash(product), size: 1 }];
    apply({ ...finish(own.id, 1, 1, { files }), state: product === null ? 'failed' : 'succeeded' });
    await settled();
    return own;
  }

  /** Deploys, and answers every build step with the same lock file and environment. */
  async function complete(...request: Parameters<typeof deploy>) {
    const stages: unknown[] = [];
    const stop = stateStore.onApplied((command) => {
      if (command.type !== 'run-create') return;
      stages.push(command.spec.build?.stage);
      void build(command.spec.command);
    });
    return [await deploy(...request).finally(stop), ...stages];
  }
  return {
    stateStore,
    apply,
    clock,
    platforms,
    functions,
    deploy,
    build,
    complete,
    answers,
    systems,
    pythons,
    trustedOnly,
    worker,
    admission,
    faults,
    createMaster,
    probed,
    unanswered,
    loads,
    store,
  };
}

/** A request that changes settings of the function `f`. */
export const updateOf = (changes: SettingsPatch, more: Partial<UpdateRequest> = {}): UpdateRequest => ({
  tenant: 'default',
  name: 'f',
  mayKeepSecrets: true,
  changes,
  ...more,
});
