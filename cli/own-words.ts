/** What a node says of its endpoints, said for who types commands. */

/** By endpoint: what shows the same. */
const COMMANDS: Readonly<Record<string, string>> = {
  arrays: 'array list',
  cluster: 'members',
  'cluster/workers': 'members',
  'predictor/model': 'model',
  runs: 'runs',
  schedules: 'schedule',
  tasks: 'task list',
  tenants: 'tenants',
  tokens: 'token list',
  webhooks: 'webhook',
};

const ENDPOINT = new RegExp(
  `(?<![\\w/.])(?:GET )?/(${Object.keys(COMMANDS).join('|')})(?:/([0-9a-f]{32}))?(?![\\w/])`,
  'g',
);

export const inOwnWords = (message: string): string =>
  message
    .replace(ENDPOINT, (_, path: string, id?: string) => `"fsched ${COMMANDS[path]}${id ? ` ${id}` : ''}"`)
    .replace('to /controller/task/new', 'with "fsched task upload FILE"')
    .replace(
      'send the header "Authorization: Bearer TOKEN" with',
      'give --api-token-file, or FSCHED_API_TOKEN,',
    );
