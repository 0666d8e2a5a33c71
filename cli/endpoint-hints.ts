/**
 * Replaces the endpoints that a server message mentions with the equivalent commands, whatever the wording around
 * them.
 */

/** For each REST path, the CLI command that shows the same data as a GET request. */
const COMMANDS: Readonly<Record<string, string>> = {
  arrays: 'array list',
  cluster: 'node list',
  'cluster/workers': 'node list',
  instances: 'instances',
  'predictor/model': 'model',
  routes: 'routes',
  runs: 'runs',
  schedules: 'schedule',
  tasks: 'task list',
  tenants: 'tenants',
  tokens: 'token list',
  triggers: 'trigger list',
  webhooks: 'webhook',
};

const ENDPOINT = new RegExp(
  `(?<![\\w/.]|(?:POST|PUT|DELETE) )(?:GET )?/(${Object.keys(COMMANDS).join('|')})(?:/([0-9a-f]{32}))?(?![\\w/])`,
  'g',
);

export const inOwnWords = (message: string): string =>
  // biome-ignore lint/plugin: Nodes of every release name endpoints, and only in the text.
  message
    .replace(ENDPOINT, (_, path: string, id?: string) => `"fsched ${COMMANDS[path]}${id ? ` ${id}` : ''}"`)
    .replaceAll('POST /controller/task/new', '"fsched task upload FILE"');
