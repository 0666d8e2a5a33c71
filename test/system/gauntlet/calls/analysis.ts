/** Derives figures and violations from what the clients and the recorder saw. All times are of one clock. Pure. */

/** The time limit of every function. */
export const TIME_LIMIT_MS = 3000;
/** The statuses with which a node promises that the handler did not start. */
const REFUSALS: readonly (number | null)[] = [429, 503];

export interface Call {
  readonly id: string;
  /** The function. */
  readonly name: string;
  /** The client that sent the call. A function can have several. */
  readonly client: string;
  readonly sentAtMs: number;
  readonly endedAtMs: number;
  /** Null if no response arrived. */
  readonly status: number | null;
  /** The response body, or the reason why there is none. */
  readonly body: string;
}

/** A handler's report that it has begun a call. */
export interface Execution {
  readonly id: string;
  readonly node: string;
  readonly atMs: number;
}

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

export const isFailed = ({ status }: Call): boolean => status !== 200;
export const latencyOf = ({ sentAtMs, endedAtMs }: Call): number => endedAtMs - sentAtMs;
export const sentIn = (calls: readonly Call[], { fromMs, untilMs }: Period): Call[] =>
  calls.filter(({ sentAtMs }) => sentAtMs >= fromMs && sentAtMs < untilMs);
export const byClient = (calls: readonly Call[]): Map<string, Call[]> =>
  Map.groupBy(calls, ({ client }) => client);

interface Body {
  readonly id?: string;
  readonly name?: string;
  readonly code?: string;
  readonly message?: string;
  readonly failure?: string;
  readonly exception?: { readonly type?: string };
}

function bodyOf({ body }: Call): Body {
  try {
    return JSON.parse(body) ?? {};
  } catch {
    return {};
  }
}

/** Names the cause of a failed call, such as `422 UNPROCESSABLE crash NodeLost`. */
export function causeOf(call: Call): string {
  if (call.status === null) return call.body;
  const { code, message = '', failure, exception } = bodyOf(call);
  // A URL gives the kind of failure only in its message.
  const kind = failure ?? /failed \((\w+)\)/.exec(message)?.[1];
  return [call.status, code, kind, exception?.type].filter(Boolean).join(' ');
}

export const messageOfCall = (call: Call): string => bodyOf(call).message ?? '';

/**
 * Returns the time from the start of the fault until one client was served again for the rest of the fault, or infinity
 * if it was not. A call counts as served if it succeeds within the time limit.
 */
export function recoveryMs(calls: readonly Call[], fault: Period): number {
  const during = sentIn(calls, fault).toSorted((one, other) => one.sentAtMs - other.sentAtMs);
  const lastBad = during.findLastIndex((call) => isFailed(call) || latencyOf(call) > TIME_LIMIT_MS);
  if (lastBad < 0) return 0;
  const servedAtMs = Math.min(...during.slice(lastBad + 1).map(({ endedAtMs }) => endedAtMs));
  return servedAtMs < fault.untilMs ? servedAtMs - fault.fromMs : Number.POSITIVE_INFINITY;
}

/** Returns how long after the start of the period the last of these calls was sent, or 0 if there is none. */
export const lastSentMs = (calls: readonly Call[], period: Period): number =>
  Math.max(0, ...sentIn(calls, period).map(({ sentAtMs }) => sentAtMs - period.fromMs));

export function neverStarted(calls: readonly Call[], executions: readonly Execution[]): Call[] {
  const started = new Set(executions.map(({ id }) => id));
  return calls.filter(({ id }) => !started.has(id));
}

/**
 * Returns the calls that went to an unresponsive node: those that it executed later, and those that failed without a
 * refusal. A call that only waited at its entry node is not among them.
 */
export function sentTo(node: string, calls: readonly Call[], executions: readonly Execution[]): Call[] {
  const there = new Set(executions.filter((each) => each.node === node).map(({ id }) => id));
  return calls.filter((call) => there.has(call.id) || (isFailed(call) && !REFUSALS.includes(call.status)));
}

/** Returns the calls per second that succeeded, among those sent in the period. */
export const goodput = (calls: readonly Call[], period: Period): number =>
  (1000 * sentIn(calls, period).filter((call) => !isFailed(call)).length) / (period.untilMs - period.fromMs);

/** Returns a sentence for each broken promise. */
export function violationsOf(calls: readonly Call[], executions: readonly Execution[]): string[] {
  const byId = Map.groupBy(executions, ({ id }) => id);
  return calls.flatMap((call) => {
    const nodes = (byId.get(call.id) ?? []).map(({ node }) => node);
    const { id, name } = bodyOf(call);
    const problems = [
      nodes.length > 1 && `executed ${nodes.length} times, on ${nodes.join(' and ')}`,
      nodes.length > 0 && REFUSALS.includes(call.status) && `got ${call.status}, but executed on ${nodes[0]}`,
      !isFailed(call) && nodes.length === 0 && 'succeeded without an execution',
      !isFailed(call) && (id !== call.id || name !== call.name) && `got the wrong answer ${call.body}`,
    ];
    return problems.flatMap((problem) => (problem ? `call ${call.id} of ${call.name} ${problem}` : []));
  });
}
