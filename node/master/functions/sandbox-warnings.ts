/** Warns at deploy about the nodes whose sandbox cannot give a function what it should have. Pure. */
import type { CapacityNotice, SandboxLacks } from '../../../protocols/schema/capacity.ts';
import { isServer, wantsLayer } from '../../../protocols/schema/function.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';

const MAX_NAMED = 5;
const CONSEQUENCES: Readonly<Record<keyof SandboxLacks, string>> = {
  writableLayer: 'its files are read-only',
  privatePort: "other programs and functions can reach its server's port without a token",
  opt: 'its layers are searched, but paths under /opt do not exist',
};

type Node = Pick<CapacityNotice, 'name' | 'allowsNetwork' | 'sharesNetwork' | 'sandboxLacks'>;

export function sandboxWarnings(task: Task, nodes: readonly Node[]): string[] {
  const network = task.settings?.network;
  const hosts = nodes.filter(({ allowsNetwork }) => network !== true || allowsNetwork === true);
  const affected = {
    writableLayer: wantsLayer(task) ? hosts : [],
    privatePort:
      isServer(task) && hasBehaviour(task, 'privatePort')
        ? hosts.filter(({ sharesNetwork }) => network ?? sharesNetwork)
        : [],
  };
  return (['writableLayer', 'privatePort'] as const).flatMap((feature) =>
    warnAbout(feature, affected[feature]),
  );
}

export const layerWarnings = (nodes: readonly Node[]): string[] => warnAbout('opt', nodes);

function warnAbout(feature: keyof SandboxLacks, nodes: readonly Node[]): string[] {
  const lacking = nodes.filter(({ sandboxLacks }) => sandboxLacks?.[feature] !== undefined);
  return [...Map.groupBy(lacking, ({ sandboxLacks }) => sandboxLacks?.[feature])].map(([cause, same]) => {
    const names = same.slice(0, MAX_NAMED).map(({ name }) => name);
    const more = same.length > MAX_NAMED ? ` and ${same.length - MAX_NAMED} more` : '';
    return `on ${names.join(', ')}${more}, ${CONSEQUENCES[feature]}: ${cause}`;
  });
}
