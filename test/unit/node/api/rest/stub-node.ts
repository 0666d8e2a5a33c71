/**
 * The daemon behind a REST server, for tests of the HTTP transport. The state and its readers are real. Credentials,
 * the master's location, direct calls and the few services of the master are scripted. Routes themselves are tested
 * on the simulated cluster, in test/model/cluster/rest/.
 */

import { createHash } from 'node:crypto';
import { EventLog } from '../../../../../node/api/service/events/event-log.ts';
import type { Authority } from '../../../../../node/api/service/local-node.ts';
import { RunReader } from '../../../../../node/api/service/run-reader.ts';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import type { ApiServices } from '../../../../../node/api/service/services.ts';
import { Signal } from '../../../../../node/base/lib/signal.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import type { Principal, Principals, TokenRejection } from '../../../../../node/calls/http/principal.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { BucketCounters } from '../../../../../node/cluster/store/blobs/statistics.ts';
import { RunHistory } from '../../../../../node/cluster/store/history/run-history.ts';
import type { Master } from '../../../../../node/master/master.ts';
import type { AuditEvent, RunRequest, SubmitRequest, Upload } from '../../../../../node/master/requests.ts';
import { tokenId } from '../../../../../protocols/proof/token-keys.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import type { Scope } from '../../../../../protocols/schema/token.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { apiTokenOf } from '../../../../support/builders/entities.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';
import { FakeInvoker } from './fake-invoker.ts';
import { aMember, aRun, aTask } from './fixtures.ts';

type State = ReturnType<typeof stateWithTask>;

/** What has arrived of an upload. */
type ReceivedUpload = Partial<ReturnType<Upload['fields']>> & {
  readonly fileName: string;
  bytes: number;
  sha256?: string;
  failed: boolean;
};

/** The run `r1` has finished, and `q1` is queued. */
function stateWithRuns(): State {
  const state = stateWithTask();
  state.apply({ type: 'run-create', spec: spec('r1'), assignment: assignment() });
  state.apply(finish('r1'));
  state.apply({ type: 'run-create', spec: spec('q1'), assignment: null });
  return state;
}

export class StubNode implements Principals {
  readonly stateStore: State['stateStore'];
  readonly apply: State['apply'];
  readonly services: { -readonly [Name in keyof ApiServices]: ApiServices[Name] };
  readonly invoker = new FakeInvoker();

  #authority: Authority = { kind: 'self' };
  readonly #authorityChanged = new Signal();
  authorityAsked = 0;
  leads = async (): Promise<boolean> => true;
  stale: number | null = 0;
  removed: string | null = null;
  leaving: string | null = null;

  readonly authenticator = new Map<string, Outcome<Principal, TokenRejection>>();
  /** The scope of each member, including this node. */
  readonly scopes = new Map<string, Scope>([
    ['node-a', 'admin'],
    ['node-b', 'submit'],
  ]);
  /** The tenant that new tokens are restricted to, if any. */
  bound: string | null = null;

  readonly uploads: ReceivedUpload[] = [];
  readonly runRequests: RunRequest[] = [];
  readonly submissions: SubmitRequest[] = [];
  readonly auditEvents: AuditEvent[] = [];
  onUpload: ((upload: Upload) => Promise<Answer<Task>>) | null = null;
  onRun = async (): Promise<Answer<Run>> => succeed(aRun('r1'));
  onSubmit = async (_request: SubmitRequest): Promise<Answer<Run>> => succeed(aRun('r1'));

  /** The services that `master.run` offers. A test adds real ones with `Object.assign`. */
  readonly master = {
    runs: {
      run: (request: RunRequest) => {
        this.runRequests.push(request);
        return this.onRun();
      },
      submit: (request: SubmitRequest) => {
        this.submissions.push(request);
        return this.onSubmit(request);
      },
    },
    tasks: { create: (upload: Upload) => this.#receive(upload) },
    tokens: {
      create: async () => succeed({ kind: 'api', state: 'active', token: apiTokenOf('t'), text: 't' }),
    },
    record: async (event: AuditEvent): Promise<Answer<void>> => succeed(void this.auditEvents.push(event)),
    remove: async () => succeed({ revokedTokens: [] }),
  };

  constructor({ stateStore, apply }: State = stateWithRuns()) {
    this.stateStore = stateStore;
    this.apply = apply;
    const consensus = { ...emptyStatus('node-a'), leader: 'node-a' };
    const blobs = {
      blobStore: { open: unexpected },
      blobSync: { ensure: unexpected, whyUnavailable: unexpected },
    };
    const history = new RunHistory({ stateStore, ...blobs, ensureBlob: unexpected });
    const run: ApiServices['master']['run'] = (work) => work(this.master as unknown as Master);
    this.services = {
      stateStore,
      history,
      statusCache: { get: () => undefined },
      // Without `current`, reads show the state alone, as on a follower.
      master: { current: null, leads: () => this.leads(), run, runAndPropagate: run },
      localNode: {
        authority: () => {
          this.authorityAsked += 1;
          return this.#authority;
        },
        onAuthority: (listener) => this.#authorityChanged.on(listener),
        staleMs: () => this.stale,
        health: () => ({
          id: 'node-a',
          name: 'alpha',
          version: '9.9.9',
          consensus,
          objections: [],
          enforcement: 'unenforced',
          uptimeSeconds: 1,
          modelVersion: null,
          removed: this.removed,
          leaving: this.leaving,
          troubles: [],
          room: null,
          starts: { cold: 0, warm: 0 },
        }),
      },
      cluster: {
        view: () => ({
          clusterId: 'c0ffee',
          consensus,
          members: [aMember('node-a', '10.0.0.1', true)],
          versions: stateStore.versions(),
          queued: 0,
          running: 0,
          health: { state: 'healthy', reasons: [] },
        }),
        allProblems: unexpected,
        problemsOfMaster: unexpected,
        blobStorage: unexpected,
        backUp: unexpected,
        setLogLevel: unexpected,
      },
      runReader: new RunReader({
        ...blobs,
        stateStore,
        history,
        watch: new RunWatch({ stateStore, clock: systemClock }),
        master: () => null,
        consensus: { status: () => consensus },
        mesh: { call: unexpected },
        clock: systemClock,
      }),
      principals: this,
      invoker: this.invoker,
      events: new EventLog({ retainedEvents: 4 }, { stateStore }),
      modelHost: { info: unexpected },
      blobStatistics: () => ({
        localBytes: 0,
        evictions: 0,
        isStoreUp: null,
        counters: new BucketCounters(),
      }),
      invite: unexpected,
      ruleWarnings: unexpected,
    };
  }

  set authorityNow(authority: Authority) {
    this.#authority = authority;
    this.#authorityChanged.raise();
  }

  /** Replaces the output of every run. */
  set onOutput(open: RunReader['output']['open']) {
    this.services.runReader.output.open = open;
  }

  /** Adds a valid token with this scope. */
  addToken(token: string, scope: Scope): { readonly authorization: string } {
    const principal = { scope, tokenId: tokenId(token), who: `bearer of ${scope}`, trusted: false };
    this.authenticator.set(token, succeed({ ...principal, tenant: this.bound }));
    return { authorization: `Bearer ${token}` };
  }

  accessKey: Principals['accessKey'] = async () => fail('UNKNOWN_TOKEN');
  bearer: Principals['bearer'] = async (token) => this.authenticator.get(token) ?? fail('UNKNOWN_TOKEN');

  nodePrincipal(id: string | null): Principal | null {
    const scope = this.scopes.get(id ?? 'node-a');
    if (scope === undefined) return null;
    return { scope, tokenId: null, who: `node ${id}`, trusted: id === null, tenant: null };
  }

  async #receive(upload: Upload): Promise<Answer<Task>> {
    const received: ReceivedUpload = { fileName: upload.fileName, bytes: 0, failed: false };
    this.uploads.push(received);
    if (this.onUpload !== null) return this.onUpload(upload);
    const hash = createHash('sha256');
    try {
      for await (const chunk of upload.content) {
        received.bytes += (chunk as Buffer).length;
        hash.update(chunk as Buffer);
      }
    } catch {
      received.failed = true;
      return fail({ code: 'BAD_REQUEST', message: 'the upload was broken off' });
    }
    Object.assign(received, upload.fields(), { sha256: hash.digest('hex') });
    return succeed(aTask('task123'));
  }
}
