/**
 * Lists the code that is mutated, and the unit tests that must catch the mutants. List only tests that use fakes and
 * loopback. Do not list a source that decides which addresses a node may connect to (`node/base/net/`, `node/cluster/mesh/`).
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Mutant, mutantsOf } from './operators.ts';

export const ROOT = join(import.meta.dirname, '../..');

export interface Area {
  readonly sources: readonly string[];
  /** In these files, only the statements and conditions that match `mentioning` are mutated. */
  readonly partly?: { readonly sources: readonly string[]; readonly mentioning: RegExp };
  /** Patterns of test files, relative to `test/unit/` and without `.test.ts`. */
  readonly tests: readonly string[];
}

export const AREAS: Readonly<Record<string, Area>> = {
  sigv4: {
    sources: ['node/{rest,calls,http}/lambda/**/*.ts', 'node/master/lambda/conditions.ts'],
    partly: { sources: ['node/master/cluster/feature-level.ts'], mentioning: /conditionalChanges/ },
    tests: ['rest/{sigv4,lambda*,stream-framing,http-routes}'],
  },
  authorizers: {
    sources: [
      'node/calls/entries/authorizers/*.ts',
      'node/base/lib/wildcard.ts',
      'protocols/schema/{authorizer,linear-pattern}.ts',
      'cli/projects/**/authorizers.ts',
    ],
    tests: ['rest/{authorizer-*,signing-keys,path-readings}', 'projects/authorizers', 'ports/wildcard'],
  },
  calls: {
    sources: [
      'node/calls/entries/{*,invoke/*,urls/*}.ts',
      'node/api/rest/{request-target,control/*}.ts',
      'node/calls/http/{exchange,json-body,rate-limits}.ts',
    ],
    tests: [
      'gateway/{same-path,cached-state}',
      'rest/{call-*,lambda,lambda-invoke,lambda-parts,stream-*,http-routes,server-request-head,domain-hosts}',
      'rest/{request-target,rate-limits,connection-shares,body-*,authorizer-functions,path-readings}',
    ],
  },
  paths: {
    sources: ['node/calls/entries/urls/{ambiguity,path-readings,router}.ts'],
    tests: ['rest/{path-readings,http-routes,authorizer-functions}'],
  },
  revocation: {
    sources: ['node/{http/open-responses,rest/long-requests,calls/revocation}.ts'],
    tests: ['rest/{long-requests,call-path,events,connection-shares}'],
  },
  latency: {
    sources: [
      'node/calls/host/sampling/*.ts',
      'node/calls/routing/latency-split.ts',
      'node/api/ui/shared/latency-text.ts',
    ],
    tests: ['activity/{sampling,latency-split}', 'gateway/lent-timing'],
  },
  gateways: {
    sources: [
      'node/calls/gateway/{gateway-*,demand,message-batch,simple-request,tunnels}.ts',
      'node/calls/gateway/peers/{link-passes,peer-host,peer-route,peer-router,placements}.ts',
      'node/calls/gateway/child/!(gateway-worker).ts',
    ],
    tests: ['gateway/*'],
  },
  links: {
    sources: ['node/calls/gateway/peers/peer-links.ts', 'protocols/call-link/*.ts'],
    tests: ['gateway/peers', 'protocols/{call-streams,socket-stream}'],
  },
  streaming: {
    sources: [
      'node/calls/entries/{urls/{client-stream,prelude},lambda/response-streams}.ts',
      'node/{worker/functions/handler-stream,runtimes/javascript/response-stream}.ts',
      'protocols/stream/*.ts',
    ],
    tests: [
      'rest/{stream-*,lambda-parts,lambda-invoke}',
      'protocols/call-streams',
      'runtimes/response-stream',
      'worker/handler-stream',
      'gateway/{peers,same-path}',
    ],
  },
  requests: {
    sources: [
      'node/calls/http/{request-trace,unknown-keys}.ts',
      'node/api/rest/{key-hooks,tolerant-routes,body-limits}.ts',
    ],
    tests: ['rest/{unknown-keys,submit,body-limits,upload}', 'tracing/request-trace'],
  },
  listeners: {
    sources: ['node/api/rest/{certificate,http-servers}.ts'],
    tests: ['rest/{certificate,http-servers,connections,tls}'],
  },
  proxies: {
    sources: ['node/calls/http/{trusted-proxies,client}.ts'],
    tests: ['rest/trusted-proxies'],
  },
  hosts: {
    sources: [
      'node/cluster/state/{,apply/}domains.ts',
      'node/master/functions/{domain-*,url-alias}.ts',
      'node/api/rest/routes/{domains,tls-check}.ts',
      'node/calls/entries/urls/cookies.ts',
      'protocols/schema/domain.ts',
    ],
    tests: ['state/domains', 'rest/{domains,domain-hosts}', 'master/functions/url-alias'],
  },
  bucket: {
    sources: [
      'node/base/lib/semaphore.ts',
      'node/cluster/store/blobs/{blob-cache,bucket,bucket-health,buckets,object-names,pending-outputs,s3-backend}.ts',
    ],
    // Without its endpoint, the client would connect to AWS.
    partly: { sources: ['node/cluster/store/blobs/s3-client.ts'], mentioning: /^(?!.*(endpoint|region))/is },
    tests: ['store/{semaphore,s3-*,blob-migration}'],
  },
  blobs: {
    sources: ['node/cluster/store/blobs/{blob-store,intact-blobs}.ts'],
    tests: ['store/{blob-store,blob-store-disk,intact-blobs}'],
  },
  locks: {
    sources: ['node/base/lib/mutex.ts'],
    tests: ['ports/mutex'],
  },
  triggers: {
    sources: ['node/master/triggers/**/*.ts'],
    tests: ['master/triggers/*'],
  },
  sources: {
    sources: [
      'node/calls/sources/{batch-call,consumer,delivery,host,runner,tally,types,window}.ts',
      'node/calls/sources/{sqs/*,kafka/{commits,offsets,partition,records}}.ts',
      'node/master/{sources/*,projects/project-sources}.ts',
      'cli/{triggers/dropped-flags,projects/removed-triggers}.ts',
      'protocols/schema/event-{filter,source-fields,source-mapping}.ts',
    ],
    tests: ['sources/*', 'projects/{service,event-sources}', 'rest/lambda-mappings'],
  },
  brokers: {
    sources: ['node/calls/sources/{kafka/{client,source},rabbitmq/*,until-raised}.ts'],
    tests: ['sources/{kafka-source,rabbitmq}'],
  },
  commands: {
    sources: [
      'cli/{commands/{domains,exec},deploy/command-output,triggers/source-{flags,view}}.ts',
      'node/api/rest/{source-metrics,routes/{event-sources,exec,failed-deploys},schemas/event-sources}.ts',
      'node/api/ui/shared/{routes,trigger-rows}.ts',
    ],
    tests: ['commands/*', 'rest/{event-sources,exec,tenant-routes}', 'ui/routes'],
  },
  builds: {
    sources: ['node/code/environments/command/!(toolchains).ts', 'node/base/lib/shell-quote.ts'],
    tests: ['environments/build-{command,steps}'],
  },
  admission: {
    sources: [
      'node/worker/handlers/{admission,fair-share,families,load-gate,scarce-resource}.ts',
      'node/{worker/quota/scan-schedule,os/process-slots}.ts',
    ],
    tests: ['worker/{admission*,fair-share,process-slots,resident-lifecycle,scan-schedule}'],
  },
  sandbox: {
    sources: ['node/master/functions/sandbox-warnings.ts', 'node/worker/isolation/layer-view.ts'],
    partly: { sources: ['node/worker/handlers/handler-process.ts'], mentioning: /grace|stop\(/i },
    tests: ['master/functions/sandbox-warnings', 'invoke/graceful-stop', 'isolation/layer-view'],
  },
  workspaces: {
    sources: ['node/worker/workspace/{command,layers,virtual-environment}.ts'],
    tests: ['worker/workspace-steps'],
  },
  isolation: {
    sources: [
      'node/worker/isolation/{probe,uid-sharing}.ts',
      'node/base/os/{make-directory,mountinfo,own-cgroup,uid-range}.ts',
    ],
    tests: ['isolation/{probe,uid-range,uid-sharing}', 'ports/{make-directory,own-cgroup}'],
  },
  templates: {
    sources: [
      'cli/projects/{cloudformation,sam}/*.ts',
      'node/base/lib/route-fallback.ts',
      'cli/projects/{intrinsics,references,output-directory}.ts',
    ],
    tests: [
      'projects/{api-gateway,sam-apis,cloudformation*,packaged,sam,builds,web-adapter}',
      'projects/{authorizers,event-sources,layers,verdicts,values}',
    ],
  },
  serverless: {
    sources: ['cli/projects/serverless/*.ts', 'cli/projects/reading/patterns.ts'],
    tests: ['projects/{serverless*,authorizers,event-sources,values}'],
  },
  projects: {
    sources: [
      'cli/projects/!(intrinsics|references|output-directory|patterns).ts',
      'node/master/projects/*.ts',
      'node/cluster/state/{,apply/}projects.ts',
    ],
    tests: ['projects/*', 'state/projects'],
  },
  layers: {
    sources: [
      'node/code/runtimes/{layers,layer-copies,javascript/layer-packages}.ts',
      'node/worker/{isolation/opt-view,workspace/lambda-layers,workspace/layer-copies}.ts',
      'node/code/manifests/in-layers.ts',
    ],
    tests: [
      'runtimes/{layers,layer-packages}',
      'isolation/opt-view',
      'environments/in-layers',
      'worker/layer-copies',
    ],
  },
  tenancy: {
    sources: [
      'node/calls/http/tenancy.ts',
      'node/master/access/tenant-service.ts',
      'node/cluster/state/{,apply/}tenants.ts',
    ],
    partly: {
      sources: [
        'node/master/access/*.ts',
        'node/cluster/state/**/*.ts',
        'node/api/service/{cluster-view,events/event-log}.ts',
      ],
      mentioning: /tenant/i,
    },
    tests: [
      'rest/{tenants,tenancy}',
      'master/{access/*,accounting,tenant-*,functions/aliases}',
      'state/*',
      'service/{cluster-view,event-log}',
    ],
  },
  invocation: {
    sources: ['node/calls/routing/*.ts'],
    tests: ['invoke/*', 'activity/*', 'logs/{history,pages}'],
  },
  priority: {
    sources: [
      'node/worker/isolation/priority/{call-protection,cpu-domain,cpu-shares,load-meter,managed-process}.ts',
      'node/worker/isolation/priority/{pause-choice,share-levels,turns}.ts',
      'node/base/lib/paused-time.ts',
    ],
    tests: ['isolation/{call-protection,cpu-priorities}'],
  },
  domains: {
    sources: ['node/calls/host/{domain-choice,domain-loads,site-domains}.ts'],
    tests: ['worker/{domain-choice,site-domains,site-weights}'],
  },
  'log-lines': {
    sources: ['node/calls/host/{call-log,line-buffer}.ts'],
    partly: {
      sources: [
        'node/calls/host/{direct-call,site-processes}.ts',
        'node/worker/handlers/session.ts',
        'node/calls/logs/history.ts',
      ],
      mentioning: /endLines|lineOwner|lineEnd|#deliver|resetLimits|MAX_LOG_TEXT|splitsPair|\brest\b/,
    },
    tests: ['logs/{call-log,site-output,history}'],
  },
  loans: {
    sources: [
      'node/calls/gateway/loans/*.ts',
      'node/calls/host/{site-loans,process-loan,server-call,server-log}.ts',
      'node/worker/exec/resident/{server-port,server-connection,response-parser}.ts',
    ],
    tests: [
      'gateway/{borrowed-process,local-route,lent-*,pool}',
      'invoke/loans',
      'worker/server-{call*,connection,log}',
    ],
  },
  classes: {
    sources: ['node/llc/classes/*.ts', 'node/llc/classes/unowned-ways.ts', 'node/llc/traffic-limit.ts'],
    tests: [
      'llc/{class-*,classes,classes-property,guaranteed-class,partitions-coexistence,sleeping-calls,traffic-limit}',
    ],
  },
  partitions: {
    sources: [
      'node/llc/partitions/{foreign-changes,lease-changes,lease-threads,overlaps,rebalance,survey}.ts',
    ],
    tests: [
      'llc/{partitions,partitions-{coexistence,recovery,writes},survey,classes,offline-domains,root-group,spare-ways,warm-processes,yielding}',
    ],
  },
  runs: {
    sources: [
      'node/master/scheduler/queue/{awaited-ways,tenant-queue}.ts',
      'node/llc/allocation/yielding.ts',
    ],
    tests: [
      'scheduler/{run-queue,tenant-queue,awaited-ways}',
      'master/runs/{demands,scheduling-queue}',
      'llc/{yielding,shared-spans,many-cores}',
    ],
  },
  revisions: {
    sources: [
      'node/cluster/state/revisions.ts',
      'node/master/functions/deploy-{revision,layers}.ts',
      'node/code/runtimes/{python/shadowed,javascript/legacy}.ts',
      'protocols/schema/runtime-revision.ts',
    ],
    tests: ['{state,master/functions,runtimes}/revisions', 'runtimes/legacy'],
  },
  python: {
    sources: [
      'node/code/manifests/python/{own-project,workspace-member}.ts',
      'node/code/runtimes/{python/virtual-environment,http/start-file}.ts',
    ],
    tests: [
      'environments/own-project',
      'master/functions/servers',
      'runtimes/{start-file,virtual-environment}',
    ],
  },
  images: {
    sources: [
      'node/code/images/!(image-worker|registry-http|registry-proxy).ts',
      'node/master/functions/image-keeper.ts',
      'node/cluster/recovery/missing-images.ts',
    ],
    tests: ['images/*'],
  },
  demo: {
    sources: ['cli/demo/neighbours/{experiment,estimates,view}.ts'],
    tests: ['bench/neighbours'],
  },
  dashboard: {
    sources: [
      'node/api/ui/{plain-text,function-status,cpu-rates}.ts',
      'node/master/functions/failed-deploys.ts',
    ],
    tests: ['ui/{plain-text,function-status,cpu-rates}', 'master/functions/failed-deploys'],
  },
  stages: {
    sources: [
      'node/master/functions/{build-products,command-service,deploy-code-build,inspect-source,procfile,release-service,sketch-code,stage-spec,unused-builds}.ts',
      'node/{state/releases,lib/system-platform,bundle/digest,environments/command/toolchains}.ts',
      'node/code/runtimes/javascript/web-application.ts',
    ],
    tests: [
      'master/functions/{build-command,release,stage-decisions}',
      'environments/build-command',
      'runtimes/web-application',
    ],
  },
  sensitivity: {
    sources: [
      'predictor/{interference,intervals}.ts',
      'node/worker/profilers/trials/experiment.ts',
      'node/master/profiling/{findings,recommendation,resource-advice,trial-budget}.ts',
    ],
    partly: {
      sources: ['node/master/profiling/{benchmark-service,profile-notes}.ts'],
      mentioning: /[tT]rials|interference|rounds/,
    },
    tests: [
      'predictor/interference',
      'worker/trials',
      'master/profiling/{benchmark-handlers,recommendation}',
    ],
  },
  scaling: {
    sources: [
      'node/calls/host/{function-site,local-scaling,site-queue,site-scaler,budget}.ts',
      'node/master/budgets/*.ts',
    ],
    tests: ['invoke/*', 'master/sizing/call-evidence'],
  },
};

export const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/**
 * Returns the files that match the patterns.
 * @throws if a pattern matches nothing, so that a moved file cannot silently drop out of its area
 */
const expand = (patterns: readonly string[]): string[] =>
  patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: ROOT }).sort();
    if (files.length === 0) throw new Error(`no file matches ${pattern}; update test/mutation/areas.ts`);
    return files;
  });

export const testsOf = ({ tests }: Area): string[] =>
  expand(tests.map((name) => `test/unit/${name}.test.ts`));

export function mutantsIn({ sources, partly }: Area): Mutant[] {
  const whole = expand(sources);
  const others = expand(partly?.sources ?? []).filter((file) => !whole.includes(file));
  const generate = (file: string): Mutant[] => mutantsOf(file, read(file));
  return [
    ...whole.flatMap(generate),
    ...others.flatMap(generate).filter(({ context }) => partly?.mentioning.test(context)),
  ];
}
