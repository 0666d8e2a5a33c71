/** The table of tags, URLs, permissions and event configurations, by function or alias and by host name. */
import type { LambdaResource, ResourceKey } from '../../../protocols/schema/lambda.ts';
import { Records } from './table.ts';

const keyOf = ({ tenant, functionName, alias }: ResourceKey): string =>
  `${tenant}\n${functionName}\n${alias ?? ''}`;
const hostOf = (tenant: string, label: string): string => `${tenant}\n${label}`;

export class LambdaResourceTable extends Records<'lambda-resource'> {
  readonly #byHost = new Map<string, LambdaResource>();

  constructor() {
    super('lambda-resource', 'resource');
  }

  /** A function or alias without a row has empty settings. */
  get(key: ResourceKey): LambdaResource {
    const { tenant, functionName, alias } = key;
    return this.byKey.get(keyOf(key)) ?? { tenant, functionName, alias, tags: [], url: null, statements: [] };
  }
  /** The resource whose URL has this host name label. */
  at(tenant: string, label: string): LambdaResource | undefined {
    return this.#byHost.get(hostOf(tenant, label));
  }

  put(resource: LambdaResource): void {
    const { tenant, tags, url, statements, eventConfigs = [] } = resource;
    this.delete(resource);
    if (url !== null || tags.length + statements.length + eventConfigs.length > 0)
      this.byKey.set(keyOf(resource), resource);
    if (url !== null) this.#byHost.set(hostOf(tenant, url.label), resource);
  }
  delete(key: ResourceKey): void {
    const { url } = this.get(key);
    if (url !== null) this.#byHost.delete(hostOf(key.tenant, url.label));
    this.byKey.delete(keyOf(key));
  }

  override clear(): void {
    this.byKey.clear();
    this.#byHost.clear();
  }
}
