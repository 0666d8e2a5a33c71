/** Webhooks, which receive finished runs, problems or a heartbeat, and the state of their deliveries. */
import Type from 'typebox';
import {
  FunctionName,
  handle,
  id,
  listOf,
  moment,
  name,
  nullable,
  oneOf,
  RunId,
  sentence,
  type Value,
} from './fields.ts';
import { MAX_REPORTED_PROBLEMS, ReportedProblem } from './problem.ts';
import { SealedSecrets } from './secret.ts';
import { TenantName } from './tenant.ts';

export const WebhookId = id('webhook');
export const WebhookName = handle('webhook');

export const WebhookEvents = oneOf(['runs', 'problems', 'heartbeat'], {
  description: 'What the webhook receives: finished runs, problems and their end, or a request every minute.',
});

export const WebhookFormat = oneOf(['json', 'slack', 'discord', 'ntfy'], {
  description: 'The format of messages about problems. By default it follows from the URL.',
});
export type WebhookFormat = Value<typeof WebhookFormat>;

/** A webhook for runs must have a signing key. The address of a chat is a secret, and `url` then has only its host. */
export const WEBHOOK_SECRETS = { signing: 'SIGNING', address: 'ADDRESS' } as const;

export const Webhook = Type.Object({
  id: WebhookId,
  name: WebhookName,
  url: name(2048, {
    description:
      'HTTP or HTTPS URL that receives events. Redirects are not followed. Of a chat service, responses show only the host.',
    examples: ['https://example.com/fsched'],
  }),
  functionName: nullable({
    ...FunctionName,
    description: 'The function whose runs the webhook receives. Null for all functions.',
  }),
  /** Absent for finished runs. */
  events: Type.Optional(WebhookEvents),
  /** Present for problems. */
  format: Type.Optional(WebhookFormat),
  /** See `WEBHOOK_SECRETS`. */
  secrets: SealedSecrets,
  createdAtMs: moment(),
  createdBy: name(255, { description: 'Creator of the webhook.' }),
  /**
   * The tenant whose runs the webhook receives. If absent, the webhook is cluster-wide, and
   * `functionName` matches in every tenant.
   */
  tenant: Type.Optional(TenantName),
});
export type Webhook = Value<typeof Webhook>;

/** The most pending events in one snapshot row. At feature level 1, this is also the limit per webhook. */
export const MAX_PENDING_EVENTS = 10_000;

const PendingEvent = Type.Object({ runId: RunId, endedAtMs: moment() });

export const WebhookState = Type.Object({
  webhook: Webhook,
  /** The undelivered events, oldest first. */
  pending: listOf(PendingEvent, MAX_PENDING_EVENTS),
  /** The problems whose start has been delivered, and whose end has not. */
  reported: Type.Optional(listOf(ReportedProblem, MAX_REPORTED_PROBLEMS)),
  lastSentAtMs: nullable(moment()),
  lastGivenUp: nullable(Type.Object({ runId: RunId, atMs: moment(), reason: sentence() })),
});
export type WebhookState = Value<typeof WebhookState>;
