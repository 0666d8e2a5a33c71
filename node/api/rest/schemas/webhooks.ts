/** The JSON schemas of webhooks and of their payloads. */

import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import { Webhook, WebhookEvents, WebhookFormat, WebhookName } from '../../../../protocols/schema/webhook.ts';
import type { WebhookRequest } from '../../../master/requests.ts';
import type { WebhookView } from '../../../master/triggers/webhook-service.ts';
import type { RunNames } from '../../service/run-list.ts';
import { jsonProperties, timestamp, toJson } from '../json.ts';
import { documented, integer, named, Timestamp, text } from './fields.ts';
import { presentRun } from './runs.ts';

const { name, url, functionName } = Webhook.properties;
const bodyExample = { name: 'ci', url: 'https://example.com/fsched' } as const;
const PREFIX = 'whsec_';

export const WebhookBody = documented('WebhookRequest', {
  properties: {
    name,
    url,
    function_name: Type.Optional(functionName),
    events: Type.Optional({ ...WebhookEvents, default: 'runs' }),
    format: Type.Optional(WebhookFormat),
    secret: Type.Optional(
      Type.String({
        pattern: '^(whsec_)?[A-Za-z0-9+/]{32,86}={0,2}$',
        description:
          'Signing secret: 24 to 64 bytes in base64. It is never returned. A webhook for runs must have one.',
        'x-expected': '24 to 64 bytes in base64, such as the output of "openssl rand -base64 32"',
      }),
    ),
  },
  examples: [{ ...bodyExample, secret: `${PREFIX}${'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw'}` }],
});

export const WebhookParams = Type.Object({ name: WebhookName });

const { id: _, secrets: __, tenant: _tenant, events, format, ...told } = Webhook.properties;
const WebhookObject = named('Webhook', {
  ...jsonProperties(told),
  events,
  format,
  tenant: nullable({
    ...TenantName,
    description: 'The tenant whose runs the webhook receives. Null for all tenants.',
  }),
  pending: integer('Finished runs that await delivery.'),
  last_sent_at: nullable({ ...Timestamp, description: 'Time of the last successful delivery.' }),
  last_given_up: nullable(
    Type.Object(
      { run_id: Type.String(), at: Timestamp, reason: Type.String() },
      { description: 'The last run whose delivery was abandoned.' },
    ),
  ),
  trouble: nullable(text('Why the latest delivery failed. It will be retried.')),
});
export type WebhookJson = Static<typeof WebhookObject>;

const example: WebhookJson = {
  ...bodyExample,
  function_name: null,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  tenant: null,
  pending: 1,
  last_sent_at: '2025-01-31T12:10:00.000Z',
  last_given_up: null,
  trouble: 'HTTP 500',
};

export const WebhookAnswer = { ...WebhookObject, description: 'The webhook.', examples: [example] };
export const WebhookList = documented('WebhookList', {
  description: 'Webhooks, oldest first.',
  properties: { webhooks: Type.Array(WebhookObject) },
  examples: [{ webhooks: [example] }],
});

export function presentWebhook({
  webhook,
  pending,
  trouble,
  reported: _reported,
  ...state
}: WebhookView): WebhookJson {
  const { id: _, secrets: __, tenant = null, ...rest } = webhook;
  return { ...toJson(rest), ...toJson(state), tenant, pending: pending.length, trouble };
}

export const toWebhookRequest = (
  body: Static<typeof WebhookBody>,
  tenant: string | null,
): WebhookRequest => ({
  name: body.name,
  url: body.url,
  functionName: body.function_name ?? null,
  ...(body.events && body.events !== 'runs' && { events: body.events }),
  ...(body.format && { format: body.format }),
  secret:
    body.secret === undefined
      ? null
      : Uint8Array.from(Buffer.from(body.secret.replace(PREFIX, ''), 'base64')),
  ...(tenant !== null && { tenant }),
});

/** The webhook payload for a finished run. */
export const presentEvent = (run: Run, names: RunNames): string =>
  JSON.stringify({
    type: `run.${run.state}`,
    timestamp: timestamp(run.finishedAtMs ?? run.spec.createdAtMs),
    data: presentRun({ run, ...names }),
  });
