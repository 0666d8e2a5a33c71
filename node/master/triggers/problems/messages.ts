/** Writes notifications as JSON, or as the messages of chat services. Names and errors in them stay plain text. Pure. */
import type { Subject } from '../../../../protocols/schema/problem.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { printable } from '../../../../protocols/schema/text.ts';
import type { WebhookFormat } from '../../../../protocols/schema/webhook.ts';
import { formatIso } from '../../../base/lib/format.ts';
import type { Message } from '../webhook-sender.ts';

export type Notification =
  | { readonly type: 'webhook.created' | 'heartbeat' }
  | { readonly type: 'problem.started'; readonly subject: Subject; readonly message: string }
  | { readonly type: 'problem.ended'; readonly subject: Subject };

/** Discord takes 2,000 characters, and escapes can double a text. ntfy takes 4,096 bytes. */
const MAX_TEXT_LENGTH = 1_000;
/** Discord's message flag SUPPRESS_EMBEDS. */
const NO_LINK_PREVIEWS = 4;

export function formatOf(url: string): WebhookFormat {
  const { hostname, pathname } = new URL(url);
  if (/^\/services\/T\w+\/B\w+\/\w+$/.test(pathname)) return 'slack';
  if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+\/?$/.test(pathname)) return 'discord';
  if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+\/slack$/.test(pathname)) return 'slack';
  return hostname.startsWith('ntfy.') ? 'ntfy' : 'json';
}

function describe({ kind, tenant, name }: Subject): string {
  const owner = tenant === null || tenant === DEFAULT_TENANT ? '' : ` of ${tenant}`;
  return `${kind}${name === null ? '' : ` ${name}`}${owner}`;
}

function textOf(notification: Notification): string {
  switch (notification.type) {
    case 'problem.started':
      return `fsched: problem with ${describe(notification.subject)}: ${notification.message}`;
    case 'problem.ended':
      return `fsched: the problem with ${describe(notification.subject)} has ended`;
    default:
      return 'fsched will report problems here';
  }
}

const json = (value: object): Message => ({ headers: {}, body: JSON.stringify(value) });

export function messageOf(notification: Notification, format: WebhookFormat, atMs: number): Message {
  const text = printable(textOf(notification)).slice(0, MAX_TEXT_LENGTH).toWellFormed();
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
      const message = 'message' in notification && { message: notification.message };
      const data = { ...('subject' in notification && notification.subject), ...message };
      return json({ type: notification.type, timestamp: formatIso(atMs), data });
    }
  }
}
