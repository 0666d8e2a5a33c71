/** Sends a web server `GET /` as a visitor would. The requests take the usual route, but count in no call statistics. */
import { Readable } from 'node:stream';
import type {
  CallStream,
  RequestHead,
  ResponseHead,
  StreamProducer,
} from '../../../../protocols/schema/call-stream.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Clock, Random } from '../../../base/lib/ports.ts';
import { LATE_OUTPUT_MS } from '../../host/server-log.ts';
import { shortLine } from '../../host/site-health.ts';
import type { ClusterActivity } from '../../routing/activity.ts';
import type { OutcomeLog } from '../../routing/outcome-log.ts';
import type { Invoker } from '../../routing/types.ts';
import { type Flaw, flawOf, follow, isHtml, type Page, type Response, type Visit } from './front-page.ts';

/** The usual patience of a reverse proxy. A first request may compile templates or load a model. */
export const HEAD_LIMIT_MS = 60_000;
/** For all of a page's scripts and style sheets. Those that take longer are not judged. */
export const ASSETS_LIMIT_MS = 10_000;
export const BODY_LIMIT_MS = 2_000;
export const MAX_BODY_BYTES = 32 * 1024;
/** Scripts are often at the end of a page. */
const MAX_PAGE_BYTES = 128 * 1024;
/** Many servers listen before they are ready, and respond with one of these until then. */
export const NOT_READY = [502, 503];
/** A server that takes only POST may respond with this, as Python's http.server does. */
const NOT_IMPLEMENTED = 501;
/** The waits before each repeat. A fifth failure in a row would count against the node (../../host/site-health.ts). */
export const REPEAT_AFTER_MS = [1_000, 4_000, 10_000];
/** That of Python, of Node or Java, or of Go. */
const STACK_TRACE =
  /Traceback \(most recent|(?:Error|Exception)\b.{0,1024}\n[ \t]{1,16}at |^goroutine \d+ \[running/m;
const OUTPUT_WAIT_MS = LATE_OUTPUT_MS + 200;

export interface Probe {
  /** That of `/` itself. Null if no response began. */
  readonly status: number | null;
  /** That of the page to which `/` redirects, if it does. */
  readonly targetStatus?: number | null;
  /** A clause such as `GET / returned 500`. Null if the server answered, which is 501 or any status below 500. */
  readonly problem: string | null;
  /** False if the cluster could not deliver the request, which says nothing about the server. */
  readonly wasSent: boolean;
  /** The start of a 5xx response, and the server's recent output if it shows a failure. Both are untrusted. */
  readonly body: string;
  readonly output: string;
  readonly flaw?: Flaw | null;
}

export interface ProbeDependencies {
  readonly invocations: {
    readonly invokeUncounted: (
      ...call: [...Parameters<Invoker['invoke']>, node?: NodeId]
    ) => ReturnType<Invoker['invoke']>;
    readonly activity: { logs(...query: Parameters<ClusterActivity['logs']>): Promise<Log> };
    readonly outcomes: Pick<OutcomeLog, 'recordCheck'>;
  };
  /** The function's URL at this node, or null if this node serves none. */
  readonly urlOf: (task: Task) => string | null;
  readonly clock: Clock;
  readonly random: Pick<Random, 'id'>;
}

interface Log {
  readonly entries: readonly Pick<
    Awaited<ReturnType<ClusterActivity['logs']>>['entries'][number],
    'atMs' | 'version' | 'requestId' | 'stream' | 'text'
  >[];
}

export interface Reply extends Response, Pick<Probe, 'wasSent'> {
  /** The predicate of a clause, such as `returned 500`. Null if the server answered. */
  readonly failure: string | null;
  readonly requestId: string;
  /** Whether `body` is all of the response's body. */
  readonly isWhole: boolean;
}

/**
 * @param stored a version that has loaded, and may still be staged
 * @param node if given, only its instances are asked, and the result is neither recorded nor examined further
 */
export async function probeServer(
  stored: Task,
  signal: AbortSignal,
  deps: ProbeDependencies,
  node?: NodeId,
): Promise<Probe> {
  const { invocations, clock, urlOf } = deps;
  // The route outlives the probe, and must then treat the version as a live one.
  const { staged: _, ...task } = stored;
  const sinceMs = stored.staged ? stored.createdAtMs : clock.nowMs();
  const url = URL.parse((task.settings?.url && urlOf(task)) ?? '');
  let status: number | null = null;
  const start: Visit = { url: new URL('/', url ?? 'http://localhost'), cookie: '', isAsset: false };
  const visit = (): Promise<Page<Reply>> =>
    follow(start, async (each) => {
      const reply = await request(task, { ...each, node }, HEAD_LIMIT_MS, signal, deps);
      if (each === start) status = reply.status;
      return reply;
    });
  let page = await visit();
  for (const waitMs of REPEAT_AFTER_MS) {
    if (!NOT_READY.includes(page.reply.status ?? 0)) break;
    await pause(clock, waitMs, signal);
    page = await visit();
  }
  const { failure, wasSent, requestId } = page.reply;
  const problem = failure && `GET /${page.isRedirected ? ' redirects to a page that' : ''} ${failure}`;
  const reply = {
    status,
    problem,
    wasSent,
    body: problem ? page.reply.body : '',
    ...(page.isRedirected && { targetStatus: page.reply.status }),
  };
  if (!wasSent || node !== undefined) return { ...reply, output: '' };
  invocations.outcomes.recordCheck(task.id, problem, page.reply.status);
  const endMs = clock.monotonicMs() + ASSETS_LIMIT_MS;
  const get = (each: Visit): Promise<Reply> =>
    request(task, each, Math.max(0, endMs - clock.monotonicMs()), signal, deps);
  const flaw = problem === null ? await flawOf(page, url, get) : null;
  // An API reports its errors by their status, but an error page may come with 200.
  if (problem === null && (flaw !== null || !isHtml(page.reply))) return { ...reply, output: '', flaw };
  await pause(clock, OUTPUT_WAIT_MS, signal);
  const { entries } = await invocations.activity.logs(task, {});
  const own = entries.filter(
    (each) => each.requestId === null && each.version === task.version && each.atMs >= sinceMs,
  );
  // The output that the node has linked to the request lacks that of the start, but needs no agreement of clocks.
  const linked = entries.filter((each) => each.requestId === requestId && each.stream !== 'error');
  const output = (own.length > 0 ? own : linked).map(({ text }) => text).join('');
  if (problem !== null) return { ...reply, output };
  return STACK_TRACE.test(output)
    ? { ...reply, output, flaw: { summary: 'it logged an error, so check its pages', addresses: [] } }
    : { ...reply, output: '', flaw };
}

/** A visit is a GET without a body, unless it says otherwise. */
interface Request extends Visit {
  readonly node?: NodeId | undefined;
  readonly method?: string;
  readonly content?: { readonly type: string; readonly bytes: Buffer } | undefined;
}

export type UncountedInvoker = Pick<ProbeDependencies['invocations'], 'invokeUncounted'>;

function headOf({ url, cookie, isAsset, method = 'GET', content }: Request, requestId: string): RequestHead {
  const scheme = url.protocol.slice(0, -1);
  const headers = Object.entries({
    Host: url.host,
    'User-Agent': 'fsched-deploy',
    Accept: isAsset ? '*/*' : 'text/html,*/*;q=0.8',
    ...(cookie !== '' && { Cookie: cookie }),
    ...(content && { 'Content-Type': content.type }),
    ...((content || ['POST', 'PUT', 'PATCH'].includes(method)) && {
      'Content-Length': String(content?.bytes.length ?? 0),
    }),
    'X-Forwarded-For': '127.0.0.1',
    'X-Forwarded-Proto': scheme,
    'X-Forwarded-Port': url.port || (scheme === 'https' ? '443' : '80'),
    'X-Forwarded-Host': url.host,
    'X-Request-Id': requestId,
  });
  return { method, target: url.pathname + url.search, headers, input: content ? 'body' : 'none' };
}

export async function request(
  task: Task,
  visit: Request,
  limitMs: number,
  signal: AbortSignal,
  {
    invocations,
    clock,
    random,
  }: Pick<ProbeDependencies, 'clock' | 'random'> & { readonly invocations: UncountedInvoker },
): Promise<Reply> {
  const requestId = random.id();
  using stream = new ProbeStream(headOf(visit, requestId), visit.content?.bytes);
  const replyWith = (failure: string | null, wasSent = true): Reply => {
    const { status, headers, body, isWhole } = stream;
    return { status, headers, body, isWhole, failure, wasSent, requestId };
  };
  const unsent = (why: string): Reply => replyWith(`could not be sent: ${why}`, false);
  if (signal.aborted) return unsent('the master has stopped');
  const call = { requestId, event: Buffer.from('{}'), stream };
  const invoked = invocations.invokeUncounted(task, call, () => stream.closed.aborted, visit.node);
  const waitFor = (event: Promise<void>, forMs: number) =>
    Promise.race([invoked, event, pause(clock, forMs, AbortSignal.any([signal, stream.closed]))]);
  const result = await waitFor(stream.begun.promise, limitMs);
  const { status } = stream;
  if (status !== null) {
    const hasAnswered = status < 500 || status === NOT_IMPLEMENTED;
    // A client that disconnects makes many servers log an error, so an asset is read too.
    if (!hasAnswered || visit.isAsset || isHtml(stream)) await waitFor(stream.filled.promise, BODY_LIMIT_MS);
    return replyWith(hasAnswered ? null : `returned ${status}`);
  }
  if (result?.ok === false) return unsent(result.error.message);
  if (result === undefined && !stream.isAttached) return unsent('no instance was free');
  return replyWith(
    result?.ok && result.value.type === 'error'
      ? `failed: ${shortLine(result.value.error.message)}`
      : `got no response within ${limitMs / 1000} s`,
  );
}

/** A client that reads the start of a response, and disconnects when it is disposed. */
class ProbeStream implements CallStream, Disposable {
  readonly request: RequestHead;
  readonly begun = Promise.withResolvers<void>();
  readonly filled = Promise.withResolvers<void>();
  status: number | null = null;
  headers: ResponseHead['headers'] = [];
  readonly #closed = new AbortController();
  readonly #input: Buffer | undefined;
  #body = Buffer.alloc(0);
  #producer: StreamProducer | null = null;
  #hasEnded = false;
  #isCut = false;

  constructor(request: RequestHead, input?: Buffer) {
    this.request = request;
    this.#input = input;
  }

  get isWhole(): boolean {
    return this.#hasEnded && !this.#isCut;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Whether the call has left the queue of this node. */
  get isAttached(): boolean {
    return this.#producer !== null;
  }

  get body(): string {
    return this.#body.toString();
  }

  attach(producer: StreamProducer): void {
    this.#producer = producer;
    if (this.closed.aborted) producer.onCancel();
  }

  openInput(): Readable {
    return Readable.from(this.#input ?? []);
  }

  begin({ status, headers }: ResponseHead): void {
    this.headers = headers;
    this.status = status;
    this.begun.resolve();
  }

  write(chunk: Uint8Array): boolean {
    const room = (this.status === 200 ? MAX_PAGE_BYTES : MAX_BODY_BYTES) - this.#body.length;
    if (room > 0) this.#body = Buffer.concat([this.#body, chunk.subarray(0, room)]);
    this.#isCut ||= chunk.length > room;
    if (chunk.length >= room) this.filled.resolve();
    return true;
  }

  end(): void {
    this.#hasEnded = true;
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    if (!this.#hasEnded) this.#producer?.onCancel();
  }
}
