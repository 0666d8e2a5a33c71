/** `--stage`, which selects the tenant of a stage. */
import { branchIn, PRODUCTION, resolveStage, type StageName } from '../protocols/schema/stage.ts';
import { parentOf } from '../protocols/schema/tenant.ts';
import { ifFound } from './api-client.ts';
import { type ApiFlags, makeClient } from './api-command.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { ownTenant } from './lookup.ts';

/** A token may be bound to a stage, so its tenant need not be production. */
async function productionOf(flags: ApiFlags): Promise<string> {
  if (flags.selected !== undefined) return flags.selected.production;
  const client = makeClient(flags);
  const own = await ownTenant(client);
  return (await client.get('/stages')).stages.find(({ tenant }) => tenant === own)?.production ?? own;
}

export async function findStage(
  flags: ApiFlags,
  stage: string,
): Promise<StageName & { readonly production: string }> {
  const production = await productionOf(flags);
  const resolved = resolveStage(production, stage);
  if (resolved.ok) return { ...resolved.value, production };
  throw new CliError(EXIT.USAGE, `the stage ${JSON.stringify(stage)}: ${resolved.error}`);
}

/** Returns the flags that act on the stage of `--stage`. */
export async function withStage<Flags extends ApiFlags>(flags: Flags): Promise<Flags> {
  if (flags.stage === undefined) return flags;
  const { tenant, production } = await findStage(flags, flags.stage);
  return { ...flags, tenant, selected: { production } };
}

/** Like `withStage`, and creates the stage unless it exists. */
export async function withCreatedStage<Flags extends ApiFlags>(
  flags: Flags,
  expiresInSeconds?: number,
): Promise<Flags> {
  const staged = await withStage(flags);
  const { stage = PRODUCTION, tenant = '' } = staged;
  const body = { branch: branchIn(stage), expires_in_seconds: expiresInSeconds };
  if (stage !== PRODUCTION) await makeClient(staged).put('/stages/{tenant}', { path: { tenant }, body });
  return staged;
}

/** A token or `--tenant` can select a stage too. A project must not get the settings of production there. */
export async function withOwnStage<Flags extends ApiFlags>(flags: Flags): Promise<Flags> {
  if (flags.stage !== undefined) return flags;
  const client = makeClient(flags);
  const own = await ownTenant(client);
  // A master of an earlier release has no stages.
  const stages = parentOf(own) === undefined ? [] : ((await ifFound(client.get('/stages')))?.stages ?? []);
  const stage = stages.find(({ tenant }) => tenant === own)?.name;
  return stage === undefined ? flags : { ...flags, stage };
}
