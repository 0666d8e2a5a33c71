import type { Command } from 'commander';
import type { Webhook, WebhookRequest } from '../../client/index.ts';
import { readSmallFile } from '../../node/os/small-file.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment } from '../format.ts';
import { hasTenantNames } from '../lookup.ts';
import { show } from '../output.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const MORE = `
Each run that is over is posted as JSON, at least once: {"type": "run.failed",
"timestamp", "data"}. It is signed as Standard Webhooks has it, by the secret in
FILE, such as "openssl rand -base64 32" makes, so that any of their libraries
can check it. Until the answer is 2xx it is tried again, for 24 hours.

With --tenant it receives the runs of that tenant and its sub-tenants; without,
those of all tenants. --function names a function of that tenant, or of the
default tenant.`;

export function registerWebhook(program: Command): void {
  const webhook = withStaleOption(withApiOptions(program.command('webhook')))
    .description('URLs that are told when runs are over: add, list, delete')
    .action((flags: ApiFlags) => list(flags));
  withApiOptions(webhook.command('add <name> <url>'))
    .description('have runs that are over told to a URL')
    .requiredOption('--secret-file <file>', 'what events are signed by, in base64')
    .option('--function <function>', 'only of this function (default: of all)')
    .addHelpText('after', MORE)
    .action((name: string, url: string, _own: unknown, command: Command) =>
      add(name, url, command.optsWithGlobals()),
    );
  withStaleOption(withApiOptions(webhook.command('list')))
    .description('all webhooks, and what they did not take')
    .action((_own: unknown, command: Command) => list(command.optsWithGlobals()));
  withApiOptions(webhook.command('delete <name>'))
    .description('tell it of no more runs')
    .action((name: string, _own: unknown, command: Command) => remove(name, command.optsWithGlobals()));
}

interface AddFlags extends ApiFlags {
  readonly secretFile: string;
  readonly function?: string;
}

/** An older master ignores the tenant, and would create or delete a cluster-wide webhook instead. */
async function webhookClient(flags: ApiFlags): Promise<ApiClient> {
  const client = makeClient(flags);
  if (client.tenant === null || (await hasTenantNames(client))) return client;
  throw new CliError(
    EXIT.REFUSED,
    `this cluster cannot limit a webhook to tenant ${client.tenant}: upgrade all members, or omit --tenant for a cluster-wide webhook`,
  );
}

async function add(name: string, url: string, flags: AddFlags): Promise<void> {
  const secret = await readSmallFile(flags.secretFile).catch((cause: unknown) => {
    throw CliError.because(EXIT.USAGE, "--secret-file can't be read", cause);
  });
  const body: WebhookRequest = { name, url, function_name: flags.function, secret: secret.trim() };
  const client = await webhookClient(flags);
  show(flags, await client.post('/webhooks', { body }), () => [
    `webhook ${name} is told of runs from now on`,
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

async function list(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).get('/webhooks');
  const columns = answer.webhooks.some(({ tenant }) => tenant) ? [...COLUMNS, TENANT_COLUMN] : COLUMNS;
  show(flags, answer, ({ webhooks }) =>
    webhooks.length === 0
      ? ['no webhooks: "fsched webhook add NAME URL --secret-file FILE" makes one']
      : [...formatTable(webhooks, columns), ...webhooks.flatMap(complaints)],
  );
}

function complaints(webhook: Webhook): readonly string[] {
  const { tenant, trouble, last_given_up: lost } = webhook;
  const name = tenant ? `${webhook.name} (tenant ${tenant})` : webhook.name;
  return [
    ...(trouble === null ? [] : wrap(`${name} did not take the latest event: ${trouble}`)),
    ...(lost === null ? [] : wrap(`${name} was never told of run ${lost.run_id}: ${lost.reason}`)),
  ];
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const client = await webhookClient(flags);
  const answer = await client.delete('/webhooks/{name}', { path: { name } });
  show(flags, answer, () => [`webhook ${name} is deleted`]);
}
