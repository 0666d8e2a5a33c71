/** Generated traffic of one function, through the daemon's outcome log, its rule and the notifier's tracker. */
import { judge } from '../../../node/calls/routing/outage-rule.ts';
import { OutcomeLog } from '../../../node/calls/routing/outcome-log.ts';
import { PERIOD_MS } from '../../../node/master/triggers/problems/notifier.ts';
import { ProblemTracker } from '../../../node/master/triggers/problems/tracker.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { ofFunction } from '../../../protocols/schema/problem.ts';
import { handlerTask } from '../../support/builders/handler-task.ts';
import { type Prng, prng } from '../simulation/prng.ts';

export const RATES = {
  '1 an hour': 1 / 3600,
  '1 a minute': 1 / 60,
  '1 a second': 1,
  '1,000 a second': 1000,
};

export interface Traffic {
  readonly perSecond: number;
  readonly seconds: number;
  /** The share of visitors' requests that get 500. */
  readonly failing: (second: number) => number;
  /** Every hour, a scanner sends 20 requests a second. Two get 501, `errors` get 500, and the others 404. */
  readonly scan?: { readonly seconds: number; readonly errors: number };
}

export interface Message {
  readonly second: number;
  readonly type: 'start' | 'end';
}

const TASK = handlerTask('site');
const PROBLEM = ofFunction('calls-failing', TASK, '');

/** Draws from a Poisson distribution, or from its normal approximation. */
function arrivals(mean: number, random: Prng): number {
  if (mean > 30) {
    const normal = Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());
    return Math.max(0, Math.round(mean + normal * Math.sqrt(mean)));
  }
  let count = 0;
  for (let product = random.next(); product > Math.exp(-mean); product *= random.next()) count += 1;
  return count;
}

export function messagesOf({ perSecond, seconds, failing, scan }: Traffic, seed: number): Message[] {
  const random = prng(seed);
  let second = 0;
  const log = new OutcomeLog({ stateStore: { task: () => TASK }, clock: { nowMs: () => 1000 * second } });
  const tracker = new ProblemTracker();
  const messages: Message[] = [];
  let problems: Parameters<ProblemTracker['observe']>[0] = [];
  let hasNews = false;
  const send = (count: number, status: number): void => {
    if (count === 0) return;
    hasNews = true;
    log.recordCall({ task: TASK, answer: succeed({ type: 'value', durationMs: 1 }), latencyMs: 1, count });
    const refusal = {
      tenant: 'default',
      reference: TASK.id,
      cause: '',
      outcome: 'value',
      isDoubtful: true,
    } as const;
    if (status >= 400) log.recordResponse(TASK, refusal, status, count);
  };
  const offset = random.between(0, PERIOD_MS / 1000 - 1);
  for (; second < seconds; second++) {
    const share = failing(second);
    send(arrivals(perSecond * (1 - share), random), 200);
    send(arrivals(perSecond * share, random), 500);
    if (scan && second % 3600 >= 3600 - scan.seconds) {
      send(18 - scan.errors, 404);
      send(2, 501);
      send(scan.errors, 500);
    }
    if ((1000 * (second + offset)) % PERIOD_MS !== 0) continue;
    if (hasNews) {
      const { episode } = judge(log.answer({ taskIds: [TASK.id], recovered: [] }).versions[0]?.samples ?? []);
      problems = episode ? [{ ...PROBLEM, isTentative: episode.isTentative }] : [];
    }
    hasNews = false;
    tracker.observe(problems, 1000 * second);
    const isOpen = messages.at(-1)?.type === 'start';
    if (
      isOpen
        ? tracker.hasEnded(PROBLEM.subject, PROBLEM.code)
        : tracker.confirmed.some((each) => !each.isTentative)
    )
      messages.push({ second, type: isOpen ? 'end' : 'start' });
  }
  return messages;
}

/**
 * Fails a share of the calls for 150 calls or half an hour, whichever is longer, between two quiet times.
 * Returns the seconds until the first message and from the repair until the last, and the number of starts.
 */
export function incident(perSecond: number, share: number, seed: number) {
  const span = Math.max(1800, 150 / perSecond);
  const failing = (second: number): number => (second >= span && second < 2 * span ? share : 0);
  const messages = messagesOf({ perSecond, seconds: 3 * span, failing }, seed);
  return {
    detect: (messages[0]?.second ?? Number.POSITIVE_INFINITY) - span,
    clear: (messages.findLast(({ type }) => type === 'end')?.second ?? Number.POSITIVE_INFINITY) - 2 * span,
    starts: messages.filter(({ type }) => type === 'start').length,
  };
}
