/** Checks the settings that only a web server and its workers can have. Pure. */
import { isServer, lacksWebProcess } from '../../../protocols/schema/function.ts';
import { PROCFILE } from '../../../protocols/schema/function-config.ts';
import type { Task } from '../../../protocols/schema/task.ts';

const OWN_FLAGS: Readonly<Record<string, string>> = {
  web: 'its command is --serve, and --min-instances and --max-instances scale it',
  release: 'its command is --release',
};

export function serverSettingsProblem(task: Task): string | null {
  const { healthPath, processes = [], scale = [], serve, build, url, scaling } = task.settings ?? {};
  const reserved = [...processes, ...scale].find(({ type }) => Object.hasOwn(OWN_FLAGS, type));
  if (reserved !== undefined) return `${reserved.type} is no worker: ${OWN_FLAGS[reserved.type]}`;
  const types = processes.map(({ type }) => type);
  const unknown = scale.find(({ type, value }) => value > 0 && !types.includes(type));
  if (unknown !== undefined) {
    const known = types.length === 0 ? '' : `, only ${types.join(', ')}`;
    return `${task.name} has no process type ${unknown.type}${known}: add it to the ${PROCFILE}, or give --process ${unknown.type}=COMMAND`;
  }
  // Before a build, the handler is not known.
  const isUnbuilt = build !== undefined && task.deployment?.built === undefined;
  const hasWeb = isUnbuilt
    ? (serve ?? task.settings?.static ?? task.settings?.fetch) !== undefined
    : isServer(task) && !lacksWebProcess(task);
  if (hasWeb) return null;
  if (healthPath !== undefined) return 'health_path needs a web server: add --serve, or remove it';
  const hasOnlyWorkers = isUnbuilt ? scale.length > 0 : isServer(task);
  if (task.deployment?.image !== undefined && types.length > 0)
    return 'an image can have workers only beside its web server: use --image-mode server, or remove --process';
  if (!hasOnlyWorkers)
    return types.length === 0
      ? null
      : 'process types need a web server or --scale: add one, or remove --process';
  return url !== undefined || scaling?.minInstances
    ? `${task.name} has only workers: add a web process, or remove --url, --min-instances and --always-on`
    : null;
}
