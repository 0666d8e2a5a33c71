/** Checks that each queue and webhook gets only what a request has asked for. Pure. */
import { isWithin } from '../../../../protocols/schema/tenant.ts';
import type { Outside } from '../ports/outside.ts';
import { destinationsOf, outcomeIn } from './causes.ts';
import { expect } from './expect.ts';
import type { Ledger } from './ledger/ledger.ts';

/** The operator's webhook, which hears of all problems. */
export const MONITOR = 'https://hooks.test/monitor';
const ASKED = 'a receiver gets only what was meant for it';

export function checkMessages(ledger: Ledger, { queued, posts }: Outside): void {
  for (const { queue, message } of queued) {
    const outcome = outcomeIn(message.body, '');
    // The event of a rule does not name its tenant.
    if (outcome?.stamp?.startsWith('rule')) continue;
    const destinations = outcome ? destinationsOf(ledger, outcome, Infinity) : [];
    const isAsked = destinations.some(({ reference }) => reference === queue.queueUrl);
    expect(isAsked, ASKED, `${queue.queueUrl} gets ${message.body}`);
  }
  const webhooks = ledger.sentDuring(/^POST \/webhooks$/, { from: 0, until: Infinity });
  for (const { url, body } of posts.filter((post) => post.url !== MONITOR)) {
    const { type = '', data } = JSON.parse(body || '{}');
    // `run.failed` is one of the `runs`, and `problem.ended` one of the `problems`.
    const [, subject] = /^(run|problem)\./.exec(type) ?? [];
    const isAsked = webhooks.some(
      ({ tenant, body: wanted }) =>
        wanted.url === url &&
        (subject === undefined || (wanted.events === `${subject}s` && isWithin(data.tenant ?? '', tenant))),
    );
    expect(isAsked, ASKED, `${url} gets ${body}`);
  }
}
