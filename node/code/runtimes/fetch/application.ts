/** Loads all functions of a plan, so that a broken one fails the deploy, and joins them into one listener. */
import type { FetchPlan } from '../../../../protocols/schema/fetch.ts';
import { Assets, bindingOf, headersBy } from './assets.ts';
import { handlerIn, type Loaded } from './forms.ts';
import { type Job, requestJob, withJobs, workerJob } from './jobs.ts';
import { type Host, type Listener, withClientAddress } from './listener.ts';
import { type Route, Router } from './router.ts';
import { netlifyRoute, vercelOrder, vercelRoute, workerRoutes } from './routes.ts';

type Load = (file: string, role?: 'background' | 'job') => Promise<Loaded>;
type Assemble = (
  plan: FetchPlan,
  load: Load,
  routerOf: (routes: readonly Route[]) => Listener,
) => Promise<Parts>;

interface Parts {
  readonly listener: Listener | undefined;
  readonly jobs: readonly Job[];
}

function listenerIn(file: string, { listener }: Loaded): Listener {
  if (listener === undefined) throw new Error(`${file} exports no handler for requests`);
  return listener;
}

const cloudflare: Assemble = async ({ functions: [main], assets, jobs }, load, routerOf) => {
  const { listener, scheduled } = main
    ? await load(main.file)
    : { listener: undefined, scheduled: undefined };
  const spellings = new Map(jobs.map(({ cron, target }) => [cron, target]));
  return {
    listener: assets === undefined ? listener : routerOf(listener ? workerRoutes(listener, assets) : []),
    jobs: scheduled ? [workerJob(scheduled, spellings)] : [],
  };
};

const vercel: Assemble = async ({ functions, jobs }, load, routerOf) => {
  const routes: Route[] = [];
  for (const { file, path = '' } of functions.toSorted((a, b) => vercelOrder(a.path ?? '', b.path ?? '')))
    routes.push(vercelRoute(listenerIn(file, await load(file)), path));
  const listener = routerOf(routes);
  const secret = process.env.CRON_SECRET;
  const headers = { 'user-agent': 'vercel-cron/1.0', ...(secret && { authorization: `Bearer ${secret}` }) };
  return { listener, jobs: jobs.map(({ cron, target }) => requestJob(cron, listener, target, { headers })) };
};

const netlify: Assemble = async (plan, load, routerOf) => {
  const routes: Route[] = [];
  const jobs: Job[] = [];
  const addJob = (cron: string, file: string, loaded: Loaded): number =>
    jobs.push(requestJob(cron, listenerIn(file, loaded), `/${file}`, { method: 'POST', body: '{}' }));
  for (const { cron, target } of plan.jobs) addJob(cron, target, await load(target, 'job'));
  for (const { file, path = '' } of plan.functions) {
    const loaded = await load(file, path.endsWith('-background') ? 'background' : undefined);
    const { schedule } = loaded.config;
    if (schedule === undefined)
      routes.push(netlifyRoute(file, listenerIn(file, loaded), loaded.config, path));
    else addJob(String(schedule), file, loaded);
  }
  return { listener: routerOf(routes), jobs };
};

const PLATFORMS = { cloudflare, vercel, netlify };
const ADDRESS_HEADERS = {
  cloudflare: 'cf-connecting-ip',
  vercel: 'x-real-ip',
  netlify: 'x-nf-client-connection-ip',
};

/** @param importFile returns the exports of a file of the project */
export async function loadApplication(
  root: string,
  plan: FetchPlan,
  host: Host,
  importFile: (file: string) => Promise<unknown>,
): Promise<Listener> {
  const headersFor = headersBy(plan.headers, plan.platform !== 'vercel');
  const assets = new Assets(root, plan);
  const load: Load = async (file, role) => handlerIn(file, Object(await importFile(file)), host, role);
  const routerOf = (routes: readonly Route[]): Listener =>
    new Router(plan, { routes, assets, headersFor }).listener;
  if (plan.assets?.binding !== undefined) host.env[plan.assets.binding] = bindingOf(routerOf([]));
  const { listener, jobs } = await PLATFORMS[plan.platform](plan, load, routerOf);
  return withClientAddress(withJobs(jobs, listener), ADDRESS_HEADERS[plan.platform]);
}
