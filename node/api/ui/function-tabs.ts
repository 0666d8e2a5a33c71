/** The tabs of a function's page. A tab's address is `#/functions/FUNCTION/TAB`. Pure. */

const TITLES = {
  overview: 'Overview',
  requests: 'Requests',
  logs: 'Logs',
  invoke: 'Invoke',
  instances: 'Instances',
  runs: 'Runs',
  versions: 'Versions',
  settings: 'Settings',
  cache: 'Cache',
} as const;

export type Tab = keyof typeof TITLES;

export const titleOf = (tab: Tab): string => TITLES[tab];

/** A plain program has no direct calls, and so lacks their tabs. */
export function tabsOf(isHandler: boolean, mayInvoke: boolean): readonly Tab[] {
  const isOffered: Partial<Record<Tab, boolean>> = {
    logs: isHandler,
    requests: isHandler,
    invoke: isHandler && mayInvoke,
    instances: isHandler,
  };
  return (Object.keys(TITLES) as Tab[]).filter((tab) => isOffered[tab] ?? true);
}

/** An address without a tab, or with one that is not offered, opens the overview. */
export const chooseTab = (tabs: readonly Tab[], wanted: string | undefined): Tab =>
  tabs.find((tab) => tab === wanted) ?? 'overview';

export const pathOfTab = (reference: string, tab: Tab): readonly string[] =>
  tab === 'overview' ? ['functions', reference] : ['functions', reference, tab];
