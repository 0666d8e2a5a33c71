/** The executions that requests have ordered. Pure. */
import type { Reply } from '../../caller.ts';
import { type Sent, stampIn } from './sent.ts';

type Json = Reply['json'];

export interface Order {
  /** An `event` is a run for which no caller waits. A `message` is one in the queue of a trigger. */
  readonly kind: 'call' | 'run' | 'event' | 'item' | 'command' | 'message';
  readonly stamp: string | undefined;
  readonly sent: Sent;
  readonly tenant: string;
  /** A function's reference, the host name of a domain, or a queue. */
  readonly to: { readonly reference: string } | { readonly domain: string } | { readonly queue: string };
  readonly fate: Sent['fate'];
  /** The version was chosen by an id, or by an earlier request. */
  readonly isPinned?: boolean;
  /** The id of its run or array, if a response has named it. */
  readonly id?: string | undefined;
  /** It needs something that may never come. */
  readonly mayWait?: boolean;
  readonly secretFile?: string | undefined;
}

/** These are no routes of the API. */
export const VISIT_DOMAIN = 'GET a domain';
export const PUBLISH = 'PUBLISH a message';

export function ordersOf(sent: Sent): Order[] {
  const { route, tenant, body, reply, fate, owner, words } = sent;
  const order = (
    kind: Order['kind'],
    reference: string,
    event: unknown,
    more: Partial<Order> = {},
  ): Order => ({
    kind,
    stamp: stampIn(event),
    sent,
    tenant,
    to: { reference },
    fate,
    id: reply.json?.run_id ?? reply.json?.array_id,
    ...more,
  });
  const submitted = (run: Json, answer: Json): Order =>
    order('event', run.function_name, run.parameters, {
      id: answer?.run_id,
      fate: fate === 'accepted' && !answer?.run_id ? 'unknown' : fate,
      mayWait: 'requires' in run || 'after' in run,
      secretFile: run.secrets && atob(run.secrets.file),
    });
  const byId = (kind: Order['kind'], event: unknown): Order[] =>
    owner ? [order(kind, owner.name, event, { tenant: owner.tenant, isPinned: true })] : [];
  switch (route) {
    case 'POST /functions/{name}/invoke': {
      const waiting = sent.path.includes('durable=true') ? 'run' : 'call';
      return [order(sent.headers.prefer ? 'event' : waiting, words[1] ?? '', body)];
    }
    case 'POST /functions/{name}/exec':
      return [order('command', words[1] ?? '', body.command)];
    case 'POST /submit':
      return [submitted(body, reply.json)];
    case 'POST /runs/batch':
      return body.runs.map((run: Json, at: number) => submitted(run, reply.json?.runs?.[at]));
    case 'POST /arrays':
      return body.items.map((item: Json) =>
        order('item', body.function_name, item, { mayWait: 'size' in body }),
      );
    case 'POST /arrays/{array_id}/items':
      return body.items.flatMap((item: Json) => byId('item', item));
    case 'POST /controller/task/run':
      return byId('run', body.parameters);
    case VISIT_DOMAIN:
      return [order('call', '', sent.path, { to: { domain: new URL(sent.path).hostname } })];
    case PUBLISH:
      return [order('message', '', body, { to: { queue: sent.path } })];
    default:
      return [];
  }
}
