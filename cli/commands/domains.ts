import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Certificate, CustomDomain, DomainGrant } from '../../client/index.ts';
import { certificateFailure, certificateState, DOMAIN_STATUS } from '../../node/api/ui/shared/domain-text.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { show } from '../output.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const POLL_MS = 500;
const CERTIFICATE_WAIT_MS = 30_000;

const TARGETS = `
The target is FUNCTION, FUNCTION@ALIAS, or routes:NAME for the routes of a
project. Its URL or routes decide who may call the domain. The tenant needs a
grant from "fsched domains allow". On a cluster without tenants, an admin's
command adds that grant.

With --https on the nodes, the command waits up to 30 s for the certificate, and
fails without one. Repeat it to try a failed order again at once. With --json,
it does not wait.

Example:
  fsched domains add shop.example.com routes:shop`;

const PATTERNS = `
The pattern is a host name, or *.SUFFIX for all names below SUFFIX. The grants
of two tenants may not overlap.

Example:
  fsched domains allow '*.example.com' acme`;

export function registerDomains(program: Command): void {
  const domains = withStaleOption(withApiOptions(program.command('domains')))
    .description('serve functions and routes at your own host names')
    .action(list);
  withStaleOption(withApiOptions(domains.command('list')))
    .description('list domains, certificates and the names that tenants may use')
    .action(list);
  withApiOptions(domains.command('add <name> <target>'))
    .description('serve a target at a host name, in place of any earlier target')
    .addHelpText('after', TARGETS)
    .action(add);
  withApiOptions(domains.command('remove <name>'))
    .description('stop serving a host name; its target remains')
    .action(remove);
  withApiOptions(domains.command('allow <pattern> <tenant>'))
    .description('grant a tenant the use of host names (admin)')
    .addHelpText('after', PATTERNS)
    .action(allow);
  withApiOptions(domains.command('withdraw <pattern>'))
    .description('withdraw a grant (admin)')
    .option('--force', 'also remove the domains that need it')
    .action(withdraw);
}

const DOMAIN_COLUMNS: readonly Column<CustomDomain>[] = [
  { title: 'DOMAIN', value: ({ name }) => name, cut: 'end' },
  { title: 'TENANT', value: ({ tenant }) => tenant, cut: 'end' },
  { title: 'TARGET', value: ({ target }) => target, cut: 'end' },
  { title: 'STATUS', value: ({ status }) => DOMAIN_STATUS[status] },
];
const CERTIFICATE_COLUMNS: readonly Column<Certificate>[] = [
  { title: 'CERTIFICATE', value: ({ name }) => name, cut: 'end' },
  { title: 'STATE', value: certificateState },
];
const GRANT_COLUMNS: readonly Column<DomainGrant>[] = [
  { title: 'ALLOWED NAMES', value: ({ pattern }) => pattern, cut: 'end' },
  { title: 'TENANT', value: ({ tenant }) => tenant, cut: 'end' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/domains'), ({ domains, grants, certificates = [] }) => [
    ...(domains.length === 0
      ? ['no domains; run: fsched domains add NAME TARGET']
      : formatTable(domains, DOMAIN_COLUMNS)),
    '',
    ...(certificates.length === 0 ? [] : [...formatTable(certificates, CERTIFICATE_COLUMNS), '']),
    ...certificates.flatMap((each) => certificateFailure(each) ?? []).flatMap((text) => [...wrap(text), '']),
    ...(grants.length === 0
      ? ['no names are allowed; an admin can run: fsched domains allow PATTERN TENANT']
      : formatTable(grants, GRANT_COLUMNS)),
  ]);
}

async function add(name: string, target: string, flags: ApiFlags): Promise<void> {
  const added = await makeClient(flags).put('/domains/{name}', { path: { name }, body: { target } });
  const certificate = added.https && !flags.json ? await awaitCertificate(added.name, flags) : undefined;
  show(flags, added, ({ target_url: url }) => [
    ...wrap(`${added.name} serves ${added.target}${url === null ? '' : `, with the access rules of ${url}`}`),
    ...describeHttps(added.name, certificate).flatMap((text) => wrap(text)),
  ]);
  if (certificate !== undefined && certificate.state !== 'valid') throw withoutCertificate(certificate);
}

/** Returns undefined if no node has asked for the certificate. */
async function awaitCertificate(name: string, flags: ApiFlags): Promise<Certificate | undefined> {
  const client = makeClient(flags);
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const { certificates } = await client.get('/domains');
    const found = certificates?.find((each) => each.name === name);
    if ((found && found.state !== 'pending') || waitedMs >= CERTIFICATE_WAIT_MS) return found;
    await sleep(POLL_MS);
  }
}

function describeHttps(name: string, certificate: Certificate | undefined): string[] {
  if (certificate === undefined)
    return ['point its DNS record at nodes started with --https or --function-urls, or at their proxy'];
  return certificate.state === 'valid'
    ? [`https://${name} has a certificate, ${certificateState(certificate)}`]
    : [];
}

function withoutCertificate(certificate: Certificate): CliError {
  const failure = certificateFailure(certificate);
  const start = 'the domain was added, but HTTPS does not work yet';
  return failure === null
    ? new CliError(
        EXIT.TIMED_OUT,
        `${start}: its certificate is still being ordered; see "fsched domains list"`,
      )
    : new CliError(EXIT.FAILED, `${start}: ${failure}; fix the cause, and repeat this command`);
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const removed = await makeClient(flags).delete('/domains/{name}', { path: { name } });
  show(flags, removed, () => wrap(`${removed.name} was removed`));
}

async function allow(pattern: string, tenant: string, flags: ApiFlags): Promise<void> {
  const grant = await makeClient(flags).put('/domain-grants/{pattern}', {
    path: { pattern },
    body: { tenant },
  });
  show(flags, grant, () => wrap(`tenant ${grant.tenant} may use ${grant.pattern}`));
}

async function withdraw(pattern: string, flags: ApiFlags & { readonly force?: true }): Promise<void> {
  const request = { path: { pattern }, query: { force: flags.force === true } };
  const answer = await makeClient(flags).delete('/domain-grants/{pattern}', request);
  show(flags, answer, ({ grant, removed_domains: removed }) => [
    ...wrap(`the grant ${grant.pattern} of tenant ${grant.tenant} was withdrawn`),
    ...removed.flatMap((name) => wrap(`${name} was removed`)),
  ]);
}
