/** Lets a command that is a noun be written in the singular or the plural. Help and completion list only one form. */

/** Commands by their other form. `run` and `runs`, and `backup` and `backups`, are different commands. */
const COMMAND_OF: ReadonlyMap<string, string> = new Map(
  Object.entries({
    aliases: 'alias',
    arrays: 'array',
    domain: 'domains',
    event: 'events',
    'failed-event': 'failed-events',
    file: 'files',
    functions: 'function',
    instance: 'instances',
    log: 'logs',
    models: 'model',
    nodes: 'node',
    peer: 'peers',
    projects: 'project',
    registries: 'registry',
    route: 'routes',
    schedules: 'schedule',
    secrets: 'secret',
    stages: 'stage',
    stat: 'stats',
    tasks: 'task',
    tenant: 'tenants',
    tokens: 'token',
    triggers: 'trigger',
    volumes: 'volume',
    webhooks: 'webhook',
  }),
);

/** Replaces the other form of a noun by the command's name. @param words the words after `fsched` */
export function withCommandName(words: readonly string[]): string[] {
  const position = words[0] === 'help' ? 1 : 0;
  return words.map((word, index) => (index === position && COMMAND_OF.get(word)) || word);
}
