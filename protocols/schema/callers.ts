/** Who may call which function, and who has called. */
import Type from 'typebox';
import { listOf, name, type Value } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { type QualifiedName, TenantName } from './tenant.ts';

/** The longest chain of functions that call each other, as in Lambda's detection of loops. */
export const MAX_CHAIN = 16;
export const MAX_LISTED = 64;
const MAX_CALLER_LENGTH = 1000;
/** Begins the reason why a node cannot give a function its own endpoint. The CLI looks for it. */
export const NO_CALLS = '--calls does not work';

const TENANT = (TenantName as { readonly pattern?: string }).pattern?.slice(1, -1);
const NAME = '[^\\x00-\\x20\\x7f,/@*:]{1,255}';
const CALLEE = { pattern: `^(${TENANT}/)?${NAME}(@([A-Za-z0-9_-]{1,128}|\\*))?$` };
const CALLER = { pattern: `^${TENANT}/(${NAME}|\\*)$` };
const CALLEE_RULE =
  'NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant';
const CALLER_RULE = 'TENANT/NAME, or TENANT/* for all functions of that tenant';

export const Callees = listOf(
  Type.String({ ...CALLEE, maxLength: 512, 'x-expected': CALLEE_RULE }),
  MAX_LISTED,
  {
    description: `The functions that may be called: ${CALLEE_RULE}.`,
    examples: [['billing', 'mail@live']],
  },
);

export const AcceptedCallers = listOf(
  Type.String({ ...CALLER, maxLength: 512, 'x-expected': CALLER_RULE }),
  MAX_LISTED,
  {
    description: `The functions of other tenants that may call this one: ${CALLER_RULE}. The newest version decides for all.`,
    examples: [['shop/checkout']],
  },
);

/** The settings of a function that can name another tenant. */
export const REFERENCE_SETTINGS = ['callers', 'calls'] as const;
export type References = Readonly<Record<(typeof REFERENCE_SETTINGS)[number], readonly string[]>>;

/** Some entries of a function's `callers` and `calls`. */
export const FunctionReferences = Type.Object({
  tenant: TenantName,
  name: name(255),
  callers: AcceptedCallers,
  calls: Callees,
});
export type FunctionReferences = Value<typeof FunctionReferences>;

/** The functions whose calls have led to a call, each as `callerOf` writes it. The last one has made the call. */
export const CallChain = listOf(
  Type.String({ pattern: `^[!#-\\[\\]-~]{3,${MAX_CALLER_LENGTH}}$` }),
  MAX_CHAIN,
);
export type CallChain = Value<typeof CallChain>;

/** Begins a chain whose first function may be in a loop that its chains do not show. No function has this name. */
export const SUSPECTED_LOOP = '*/loop';

/** Percent-encodes the name, so that a header can hold any. The runtimes' buffers bound its length. */
export const callerOf = ({ tenant, name }: QualifiedName): string =>
  `${tenant}/${encodeURIComponent(name.toWellFormed())}`.slice(0, MAX_CALLER_LENGTH);

export const tenantOfCaller = (caller: string): string => caller.slice(0, caller.indexOf('/'));

/** Splits `[TENANT/]REFERENCE`. */
export function withTenant(text: string, home: string): QualifiedName {
  const slash = text.indexOf('/');
  return slash < 0
    ? { tenant: home, name: text }
    : { tenant: text.slice(0, slash), name: text.slice(slash + 1) };
}

/**
 * Whether a list of callees has the function, by the very name that the call uses.
 * @param home the tenant of the entries that name none
 */
export function listsCallee(callees: readonly string[], home: string, wanted: QualifiedName): boolean {
  return callees.some((callee) => {
    const { tenant, name } = withTenant(callee, home);
    const isAny = name.endsWith('@*') && name.slice(0, -2) === wanted.name.replace(/@[\w-]+$/, '');
    return tenant === wanted.tenant && (isAny || name === wanted.name);
  });
}

export const acceptsCaller = (accepted: readonly string[], caller: string): boolean =>
  accepted.some((each) => {
    const { tenant, name } = withTenant(each, '');
    return name === '*' ? tenant === tenantOfCaller(caller) : callerOf({ tenant, name }) === caller;
  });

/** Reads the occurrences of a flag, each a list with commas. */
const parseList =
  ({ pattern }: { readonly pattern: string }, rule: string) =>
  (texts: readonly string[]): Outcome<string[], string> => {
    const entries = texts.flatMap((text) => text.split(',')).map((entry) => entry.trim());
    const invalid = entries.find((entry) => !new RegExp(pattern).test(entry));
    if (invalid !== undefined) return fail(`expected ${rule}, not ${JSON.stringify(invalid)}`);
    const distinct = [...new Set(entries)];
    return distinct.length > MAX_LISTED
      ? fail(`at most ${MAX_LISTED} functions can be listed`)
      : succeed(distinct);
  };

export const parseCallees = parseList(CALLEE, CALLEE_RULE);
export const parseCallers = parseList(CALLER, CALLER_RULE);
