/** Writes notifications as JSON, or as the messages of chat services. Names and errors in them stay plain text. Pure. */
import {
  describeProblem,
  describeSubject,
  type Problem,
  type Subject,
} from '../../../../protocols/schema/problem.ts';
import { printable, shortened } from '../../../../protocols/schema/text.ts';
import type { WebhookFormat } from '../../../../protocols/schema/webhook.ts';
import { formatIso, plural } from '../../../base/lib/format.ts';
import type { Message } from '../webhook-sender.ts';

export type Notification =
  | { readonly type: 'webhook.created' | 'heartbeat' }
  | {
      readonly type: 'problem.started';
      readonly problem: Problem;
      /** Further subjects with the same code. */
      readonly others: readonly Subject[];
      /** How many of the subjects only this master remembers. */
      readonly unrecorded: number;
    }
  | {
      readonly type: 'problem.ended';
      readonly subject: Subject;
      readonly code: string;
      readonly others: readonly Subject[];
      /** How many problems `subject` still has. */
      readonly lasting: number;
    };

/** A cluster has no name of its own, so it goes by that of its oldest member. */
export interface ClusterName {
  readonly id: string | null;
  readonly name: string;
}

/** Discord takes 2,000 characters, and escapes can double a text. ntfy takes 4,096 bytes. */
const MAX_TEXT_LENGTH = 1_000;
const NAMED_OTHERS = 3;
const MENTION = /(?<![a-z\d])@(?=\w)|@(?=everyone|here)/gi;
/** Discord's message flag SUPPRESS_EMBEDS. */
const NO_LINK_PREVIEWS = 4;

export function formatOf(url: string): WebhookFormat {
  const { hostname, pathname } = new URL(url);
  if (/^\/services\/T\w+\/B\w+\/\w+$/.test(pathname)) return 'slack';
  if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+\/?$/.test(pathname)) return 'discord';
  if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+\/slack$/.test(pathname)) return 'slack';
  return hostname.startsWith('ntfy.') ? 'ntfy' : 'json';
}

function describeAll(subject: Subject, others: readonly Subject[]): string {
  if (others.length === 0) return describeSubject(subject);
  const named = others.slice(0, NAMED_OTHERS).map((each) => shortened(describeSubject(each), 80));
  const rest = others.length > NAMED_OTHERS ? ', ...' : '';
  return `${describeSubject(subject)} and ${others.length} more (${named.join(', ')}${rest})`;
}

function textOf(notification: Notification, { id, name }: ClusterName): string {
  const sender = `fsched cluster ${name} (${id?.slice(0, 8)})`;
  if (notification.type === 'problem.started') {
    const { problem, others, unrecorded } = notification;
    const overflow =
      unrecorded > 0
        ? ` (the limit of recorded problems is exceeded by ${unrecorded}, so a new master can repeat those or omit their end)`
        : '';
    return `${sender}: problem with ${describeAll(problem.subject, others)}${overflow}: ${describeProblem(problem, problem.subject.kind)}`;
  }
  if (notification.type !== 'problem.ended') return `${sender} will report problems here`;
  const { subject, code, others, lasting } = notification;
  const rest =
    lasting > 0
      ? `, but ${others.length > 0 ? 'the first' : 'it'} has ${plural(lasting, 'other problem')}`
      : '';
  return `${sender}: the problem with ${describeAll(subject, others)} has ended (${code})${rest}`;
}

function dataOf(notification: Notification): object {
  if (!('others' in notification)) return {};
  const { subject, code } = 'problem' in notification ? notification.problem : notification;
  const others = notification.others.map((each) => ({ ...each, code }));
  const data = { ...subject, code, ...(others.length > 0 && { others }) };
  if (!('problem' in notification)) return data;
  const { problem, unrecorded } = notification;
  return { ...data, message: describeProblem(problem, subject.kind), ...(unrecorded > 0 && { unrecorded }) };
}

const json = (value: object): Message => ({ headers: {}, body: JSON.stringify(value) });

export function messageOf(
  notification: Notification,
  format: WebhookFormat,
  cluster: ClusterName,
  atMs: number,
): Message {
  // Mattermost, and Discord's Slack endpoint, find mentions in plain text. A zero-width space breaks them.
  const text = shortened(
    printable(textOf(notification, cluster)).replace(MENTION, '@\u200b'),
    MAX_TEXT_LENGTH,
  );
  switch (format) {
    case 'slack':
      return json({
        text: text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
        mrkdwn: false,
        unfurl_links: false,
        unfurl_media: false,
      });
    case 'discord':
      return json({
        content: text.replace(/[\\*_~`|<>[\]@]/g, '\\$&'),
        allowed_mentions: { parse: [] },
        flags: NO_LINK_PREVIEWS,
      });
    case 'ntfy': {
      const priority = notification.type === 'problem.started' ? 'high' : 'default';
      return { headers: { 'content-type': 'text/plain; charset=utf-8', 'x-priority': priority }, body: text };
    }
    case 'json': {
      const data = { ...dataOf(notification), cluster_id: cluster.id, cluster_name: cluster.name };
      return json({ type: notification.type, timestamp: formatIso(atMs), data });
    }
  }
}
