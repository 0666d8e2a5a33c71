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
  | { readonly type: 'problem.started'; readonly problem: Problem }
  /** `others` counts the problems of the subject that last. */
  | {
      readonly type: 'problem.ended';
      readonly subject: Subject;
      readonly code: string;
      readonly others: number;
    };

/** A cluster has no name of its own, so it goes by that of its oldest member. */
export interface ClusterName {
  readonly id: string | null;
  readonly name: string;
}

/** Discord takes 2,000 characters, and escapes can double a text. ntfy takes 4,096 bytes. */
const MAX_TEXT_LENGTH = 1_000;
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

function textOf(notification: Notification, { id, name }: ClusterName): string {
  const sender = `fsched cluster ${name} (${id?.slice(0, 8)})`;
  if (notification.type === 'problem.started') {
    const { subject } = notification.problem;
    return `${sender}: problem with ${describeSubject(subject)}: ${describeProblem(notification.problem, subject.kind)}`;
  }
  if (notification.type !== 'problem.ended') return `${sender} will report problems here`;
  const { subject, code, others } = notification;
  const rest = others > 0 ? `, but it has ${plural(others, 'other problem')}` : '';
  return `${sender}: the problem with ${describeSubject(subject)} has ended (${code})${rest}`;
}

function dataOf(notification: Notification): object {
  if (notification.type === 'problem.ended') return { ...notification.subject, code: notification.code };
  if (notification.type !== 'problem.started') return {};
  const { subject, code } = notification.problem;
  return { ...subject, code, message: describeProblem(notification.problem, subject.kind) };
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
