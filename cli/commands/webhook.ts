import { type Command, Option } from 'commander';
import type { Webhook, WebhookRequest } from '../../client/index.ts';
import { WebhookEvents, WebhookFormat } from '../../protocols/schema/webhook.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment } from '../format.ts';
import { show } from '../output.ts';
import { readSecretText } from '../secrets.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const MORE = `
Each finished run is posted as JSON, at least once: {"type": "run.failed",
"timestamp", "data"}. Requests carry a Standard Webhooks signature made with the
secret in --secret-file; create one with "openssl rand -base64 32". Delivery is
retried for 24 hours until the response is 2xx.

With --tenant a webhook receives the runs of that tenant and its sub-tenants;
without, those of all tenants. --function names a function of that tenant, or of
the default tenant.

Example:
  fsched webhook add team https://ntfy.sh/TOPIC --events problems`;

export function registerWebhook(program: Command): void {
  const webhook = withStaleOption(withApiOptions(program.command('webhook')))
    .description('manage webhooks for finished runs and problems')
    .action(list);
  withApiOptions(webhook.command('add <name> <url>'))
    .description('post finished runs, problems or a heartbeat to a URL')
    .addOption(new Option('--events <which>', 'what to post (default: runs)').choices(WebhookEvents.enum))
    .addOption(
      new Option('--format <format>', 'format of problems (default: by the URL)').choices(WebhookFormat.enum),
    )
    .option('--secret-file <file>', 'file with the signing secret, in base64; required for runs')
    .option('--function <function>', 'only this function (default: all)')
    .addHelpText('after', MORE)
    .action(add);
  withStaleOption(withApiOptions(webhook.command('list')))
    .description('list webhooks and their delivery failures')
    .action(list);
  withApiOptions(webhook.command('delete <name>')).description('delete a webhook').action(remove);
}

interface AddFlags extends ApiFlags {
  readonly events?: WebhookRequest['events'];
  readonly format?: WebhookRequest['format'];
  readonly secretFile?: string;
  readonly function?: string;
}

async function add(name: string, url: string, flags: AddFlags): Promise<void> {
  const { events, format, secretFile } = flags;
  if (secretFile === undefined && (events ?? 'runs') === 'runs')
    throw new CliError(EXIT.USAGE, 'give --secret-file for finished runs, or --events problems');
  const secret = secretFile === undefined ? undefined : await readSecretText('--secret-file', secretFile);
  const body: WebhookRequest = {
    name,
    url,
    function_name: flags.function,
    events,
    format,
    secret: secret?.trim(),
  };
  const client = makeClient(flags);
  show(flags, await client.post('/webhooks', { body }), (made) => [
    `webhook ${name} created`,
    ...(made.events
      ? [`its first message follows within seconds; "fsched webhook list" shows a failure`]
      : []),
  ]);
}

const COLUMNS: readonly Column<Webhook>[] = [
  { title: 'WEBHOOK', value: ({ name }) => name, cut: 'end' },
  { title: 'URL', value: ({ url }) => url, cut: 'end' },
  { title: 'FUNCTION', value: (webhook) => webhook.function_name ?? 'all', cut: 'end' },
  { title: 'PENDING', value: ({ pending }) => String(pending), align: 'right' },
  { title: 'LAST SENT', value: ({ last_sent_at: at }) => (at === null ? '' : formatMoment(at)) },
];

const TENANT_COLUMN: Column<Webhook> = {
  title: 'TENANT',
  value: ({ tenant }) => tenant ?? '(all)',
  cut: 'middle',
};

const EVENTS_COLUMN: Column<Webhook> = { title: 'EVENTS', value: ({ events = 'runs' }) => events };

async function list(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).get('/webhooks');
  const columns = [
    ...COLUMNS,
    ...(answer.webhooks.some(({ tenant }) => tenant) ? [TENANT_COLUMN] : []),
    ...(answer.webhooks.some(({ events }) => events) ? [EVENTS_COLUMN] : []),
  ];
  show(flags, answer, ({ webhooks }) =>
    webhooks.length === 0
      ? ['no webhooks: "fsched webhook add NAME URL --secret-file FILE" creates one']
      : [...formatTable(webhooks, columns), ...webhooks.flatMap(complaints)],
  );
}

function complaints(webhook: Webhook): readonly string[] {
  const { tenant, trouble, last_given_up: lost } = webhook;
  const name = tenant ? `${webhook.name} (tenant ${tenant})` : webhook.name;
  return [
    ...(trouble === null ? [] : wrap(`${name}: the latest delivery failed: ${trouble}`)),
    ...(lost === null ? [] : wrap(`${name}: gave up delivering run ${lost.run_id}: ${lost.reason}`)),
  ];
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  const answer = await client.delete('/webhooks/{name}', { path: { name } });
  show(flags, answer, () => [`webhook ${name} deleted`]);
}
