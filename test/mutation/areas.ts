/**
 * Lists the code that is mutated. Its tests follow from its paths, and may use only fakes and loopback. The file is long
 * because it is a table.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { importsOf } from '../import-graph.ts';
import { type Mutant, mutantsOf } from './operators.ts';

export const ROOT = join(import.meta.dirname, '../..');

export interface Area {
  readonly sources: readonly string[];
  /** In these files, only the statements and conditions that match `mentioning` are mutated. */
  readonly partly?: { readonly sources: readonly string[]; readonly mentioning: RegExp };
  /** Slow and indirect tests, as patterns relative to `test/unit/` and without `.test.ts`. */
  readonly moreTests?: readonly string[];
}

/** This code decides which addresses a node may connect to. */
export const NEVER_MUTATED =
  'node/{{base/net,cluster/mesh}/**,cluster/membership/machines.ts,code/images/registry-{http,proxy}.ts}';

export const AREAS: Readonly<Record<string, Area>> = {
  sigv4: {
    sources: [
      'node/api/rest/lambda/*.ts',
      'node/api/rest/lambda/management/*.ts',
      'node/calls/entries/lambda/*.ts',
      'node/calls/http/lambda/*.ts',
      'node/master/lambda/conditions.ts',
    ],
    moreTests: [
      'node/api/rest/{lambda-aliases.slow,lambda-errors.slow,lambda-functions.slow}',
      'node/api/rest/{lambda-event-configs,lambda-mappings.slow,lambda.slow}',
      'node/calls/entries/{http-routes.slow,lambda-entry,lambda-invoke}',
    ],
  },
  volumes: {
    sources: [
      'cli/{losses,volume-source}.ts',
      'cli/commands/volume-restore.ts',
      'node/api/rest/volume-metrics.ts',
      'node/calls/routing/successor.ts',
      'node/cluster/state/{,apply/}volumes.ts',
      'node/master/functions/{deploy-volumes,hidden-files,lost-volumes,pinned-aliases}.ts',
      'node/master/runs/{replaced-runs,serving-version}.ts',
      'node/master/scheduler/filters/volumes.ts',
      'node/master/volumes/*.ts',
      'node/worker/handlers/{joined-runs,volume-user}.ts',
      'node/worker/isolation/volume-paths.ts',
      'node/worker/volumes/{access-queue,live-copy,node-volumes,polled-directory,volume-jobs}.ts',
      'node/worker/volumes/{seed-marker,snapshot,stored-volumes,tool-errors,volume-checks}.ts',
      'protocols/schema/volume{,-advice}.ts',
    ],
    moreTests: [
      '../model/cluster/rest/metrics',
      'node/cluster/state/volumes',
      'node/master/runs/scheduling-volumes',
    ],
  },
  backups: {
    sources: [
      'cli/{repository,restore-report,restored-options}.ts',
      'node/api/rest/{routes,schemas}/backups.ts',
      'node/cluster/recovery/{node-options,restore-target}.ts',
      'node/cluster/recovery/repository/{catalog,restic-error,restore-source}.ts',
      'node/daemon/{config/recorded,health}.ts',
      'node/master/backups/*.ts',
    ],
    partly: { sources: ['node/daemon/backups.ts'], mentioning: /located|names/ },
    moreTests: ['node/master/backups/*'],
  },
  observation: {
    sources: [
      'node/api/service/next-step.ts',
      'node/base/lib/peak-size.ts',
      'node/cluster/state/observations.ts',
      'node/master/sizing/{call-curve,observation-service,observed-forecasts,observed-size,timed-forecasts}.ts',
      'node/worker/observation/{call-sizes,correction,observer,sample-budget,series,subject}.ts',
      'predictor/observed/{cautious-curve,features,footprint-model,light-event,sampling,summary,traits}.ts',
      'predictor/{choose-ways,timings,widening}.ts',
    ],
    partly: { sources: ['node/master/sizing/forecasts.ts'], mentioning: /observed|grewAtMs/ },
  },
  authorizers: {
    sources: [
      'cli/projects/aws/authorizers.ts',
      'cli/projects/cloudformation/authorizers.ts',
      'cli/projects/sam/authorizers.ts',
      'cli/projects/serverless/authorizers.ts',
      'node/base/lib/wildcard.ts',
      'node/calls/entries/authorizers/*.ts',
      'protocols/schema/{authorizer,linear-pattern}.ts',
    ],
    moreTests: ['node/calls/entries/authorizer-functions.slow'],
  },
  calls: {
    sources: [
      'node/api/rest/control/*.ts',
      'node/calls/entries/*.ts',
      'node/calls/entries/invoke/*.ts',
      'node/calls/entries/urls/*.ts',
      'node/cluster/state/event-senders.ts',
      'node/calls/http/{exchange,json-body,rate-limits,request-target}.ts',
    ],
    moreTests: [
      'node/api/rest/{body-encodings,body-limits,lambda.slow}',
      'node/calls/entries/{authorizer-functions.slow,domain-hosts.slow,http-routes.slow,lambda-invoke}',
      'node/calls/gateway/{cached-state,same-path.slow}',
      'node/calls/http/{connection-shares.slow,rate-limits.slow}',
    ],
  },
  payloads: {
    sources: [
      'node/base/lib/{bytes,json}.ts',
      'node/base/os/payload-thread.ts',
      'node/calls/entries/urls/{event-body,response}.ts',
      'node/calls/gateway/sample-size.ts',
      'node/code/runtimes/{event-size,exception,protocol}.ts',
    ],
    moreTests: ['node/calls/entries/large-payloads'],
  },
  paths: {
    sources: ['node/calls/entries/urls/{ambiguity,path-readings,router}.ts'],
    moreTests: ['node/calls/entries/{authorizer-functions.slow,http-routes.slow}'],
  },
  revocation: {
    sources: [
      'node/api/rest/long-requests.ts',
      'node/calls/entries/revocation.ts',
      'node/calls/http/open-responses.ts',
    ],
    moreTests: [
      'node/api/rest/{events.slow,long-requests.slow,token-lease}',
      'node/calls/http/connection-shares.slow',
    ],
  },
  permissions: {
    sources: [
      'node/api/rest/audit.ts',
      'node/calls/http/callees.ts',
      'node/cluster/state/{ended-references,apply/tenant-references}.ts',
      'node/master/access/effects.ts',
      'node/master/access/trusted-code.ts',
      'node/master/functions/ended-references.ts',
      'node/master/projects/project-effects.ts',
      'node/master/scheduler/filters/trusted-code.ts',
      'node/worker/process/trusted-code.ts',
      'protocols/schema/trust.ts',
    ],
    moreTests: [
      '../model/cluster/rest/effects',
      'node/cluster/state/tenant-references',
      'node/master/functions/permissions',
      'node/master/projects/effects',
      'node/master/runs/scheduling-trust',
      'node/worker/trusted-code',
    ],
  },
  latency: {
    sources: [
      'node/api/ui/shared/latency-text.ts',
      'node/calls/host/sampling/*.ts',
      'node/calls/routing/latency-split.ts',
    ],
    moreTests: ['node/calls/gateway/lent-timing'],
  },
  gateways: {
    sources: [
      'node/calls/gateway/child/!(accounts|gateway-worker).ts',
      'node/calls/gateway/{demand,gateway-link,gateway-pool,gateway-service,message-batch}.ts',
      'node/calls/gateway/{call-groups,call-links,short-queue}.ts',
      'node/calls/gateway/peers/!(peer-links).ts',
    ],
    moreTests: ['node/calls/gateway/*'],
  },
  turns: {
    sources: [
      'node/base/lib/{buffer-collector,deadlines,paced-reader,turns}.ts',
      'node/calls/gateway/child/accounts.ts',
    ],
    moreTests: ['node/calls/gateway/{accounts,reports}'],
  },
  clients: {
    sources: [
      'node/calls/gateway/clients/*.ts',
      'node/calls/http/{connections,pace}.ts',
      'node/base/os/send-queues.ts',
    ],
    moreTests: ['node/calls/gateway/{api-relay.slow,client-connection,listener,request-body,socket-*}'],
  },
  links: {
    sources: [
      'node/calls/gateway/peers/peer-links.ts',
      'protocols/call-link/*.ts',
      'protocols/invoke/frames.ts',
    ],
  },
  streaming: {
    sources: [
      'node/calls/entries/lambda/response-streams.ts',
      'node/calls/entries/urls/client-stream.ts',
      'node/calls/host/handler-stream.ts',
      'node/code/runtimes/javascript/response-stream.ts',
      'protocols/stream/*.ts',
    ],
    moreTests: ['node/calls/entries/lambda-invoke', 'node/calls/gateway/{peers,same-path.slow}'],
  },
  requests: {
    sources: ['node/api/rest/{body-limits,key-hooks}.ts', 'node/calls/http/{request-trace,unknown-keys}.ts'],
    moreTests: [
      '../model/cluster/rest/{execution,submit}',
      'node/api/rest/{body-limits,upload.slow}',
      'node/calls/http/unknown-keys.slow',
    ],
  },
  listeners: {
    sources: ['node/api/rest/{api-server,certificate}.ts'],
    moreTests: ['node/api/rest/tls.slow', 'node/calls/http/connections.slow'],
  },
  proxies: {
    sources: ['node/calls/http/{client,trusted-proxies}.ts'],
  },
  hosts: {
    sources: [
      'node/api/rest/routes/{domains,tls-check}.ts',
      'node/calls/entries/urls/cookies.ts',
      'node/cluster/state/apply/domains.ts',
      'node/cluster/state/domains.ts',
      'node/master/functions/{domain-service,domain-targets,url-alias}.ts',
      'protocols/schema/domain.ts',
    ],
    moreTests: [
      '../model/cluster/rest/tenants',
      'node/api/rest/domains.slow',
      'node/calls/entries/domain-hosts.slow',
    ],
  },
  bucket: {
    sources: [
      'node/cluster/store/blobs/{blob-cache,bucket-health,bucket,buckets,object-names,pending-outputs}.ts',
      'node/cluster/store/blobs/s3-backend.ts',
    ],
    // Without its endpoint, the client would connect to AWS.
    partly: { sources: ['node/cluster/store/blobs/s3-client.ts'], mentioning: /^(?!.*(endpoint|region))/is },
    moreTests: ['node/cluster/store/{blob-migration.slow,s3-client.slow,s3-queue.slow}'],
  },
  blobs: {
    sources: ['node/cluster/store/blobs/{blob-store,intact-blobs}.ts'],
    moreTests: ['node/cluster/store/blob-store.slow'],
  },
  pacing: {
    sources: ['node/api/rest/json-bodies.ts', 'node/base/lib/{json-source,json-writer,pacer,read-whole}.ts'],
  },
  locks: {
    sources: ['node/base/lib/mutex.ts'],
  },
  certificates: {
    sources: [
      'node/master/certificates/*.ts',
      'node/api/service/served-certificates.ts',
      'node/calls/gateway/child/public-ports.ts',
      'node/cluster/state/apply/certificates.ts',
    ],
    moreTests: [
      'node/master/certificates/*',

      'node/calls/gateway/public-ports*',
      'node/api/service/served-*',
    ],
  },
  notifications: {
    sources: [
      'node/api/service/member-problems.ts',
      'node/calls/entries/abandoned-calls.ts',
      'node/calls/routing/{outage-rule,outcome-log,scans}.ts',
      'node/master/access/{hide,run}-secrets.ts',
      'node/cluster/state/serving.ts',
      'node/master/{,triggers/}problems/*.ts',
      'protocols/schema/problem.ts',
    ],
    moreTests: [
      'node/master/async-events/deliveries',
      'node/master/triggers/problem-*',
      '../model/cluster/features/problems',
    ],
  },
  triggers: {
    sources: ['node/master/triggers/*.ts', 'node/master/triggers/queue/*.ts'],
    moreTests: ['node/master/triggers/*'],
  },
  sources: {
    sources: [
      'cli/projects/deploy/removed-triggers.ts',
      'cli/triggers/dropped-flags.ts',
      'node/calls/sources/{batch-call,consumer,delivery,host,runner,tally,types,window}.ts',
      'node/calls/sources/kafka/{offsets,partition,records,start}.ts',
      'node/calls/sources/sqs/*.ts',
      'node/master/projects/project-sources.ts',
      'node/master/sources/*.ts',
      'protocols/schema/{event-filter,event-source-fields,event-source-mapping}.ts',
    ],
    moreTests: ['cli/projects/event-sources', 'node/api/rest/lambda-mappings.slow'],
  },
  workers: {
    sources: [
      'node/worker/workload.ts',
      'node/master/budgets/workers/*.ts',
      'node/calls/host/worker-state.ts',
      'cli/deploy/await-workers.ts',
      'node/master/functions/server-settings.ts',
      'protocols/schema/process-types.ts',
    ],
    moreTests: [
      'cli/await-workers',
      'node/calls/routing/worker-reporter',
      'node/master/budgets/workers/*',
      'node/master/functions/derived-settings',
    ],
  },
  starts: {
    sources: [
      'node/calls/routing/{load-turns,reloader}.ts',
      'node/worker/exec/compiler.ts',
      'node/worker/workspace/entries.ts',
    ],
    moreTests: ['node/worker/exec/compiler.slow'],
  },
  repositories: {
    sources: [
      'cli/deploy/{built-mode,dockerignore,site-upload,source-choice}.ts',
      'cli/deploy/{build-context,left-out,references,sample-variables,unfetched}.ts',
      'cli/deploy/source-archive.ts',
      'node/code/bundle/{ignore-files,misnamed,private-files}.ts',
      'node/code/runtimes/static/{broken-links,page-links}.ts',
      'node/master/functions/{overlooked-files,start-scripts}.ts',
      'node/code/images/volume-advice.ts',
      'node/code/runtimes/static/{charset,detect,foreign-rules,hiding-rules,host-files,public-paths,server-denials}.ts',
      'node/master/functions/{deploy-attempts,deploy-kept,heroku-files,inferred-origin,kept-settings,version-secrets}.ts',
      'protocols/schema/setting-parts.ts',
      'node/worker/handlers/{after-response,process-rest}.ts',
      'node/calls/entries/urls/site-cache.ts',
      'node/master/functions/{ephemeral-advice,frozen-timeouts,sandbox-survey}.ts',
      'node/worker/exec/ephemeral/{classify,tracker}.ts',
      'node/worker/exec/{gunicorn-timeout,server-ports}.ts',
      'node/base/lib/gunicorn-options.ts',
    ],
    moreTests: [
      'node/calls/host/after-response',
      'node/master/functions/deploy-fallback',
      'node/master/functions/kept-settings',
      'node/worker/exec/ephemeral-scan',
      'node/worker/exec/gunicorn-timeout',
      'node/worker/exec/server-ports',
    ],
  },
  probes: {
    sources: [
      'cli/deploy/probe-report.ts',
      'node/calls/entries/urls/{debug-probe,front-page,probe}.ts',
      'node/master/functions/public-{check,guard,ways}.ts',
      'node/master/functions/{deploy-probe,deploy-remedies,found-port,probe-report,wanted-runtime}.ts',
      'protocols/schema/candidates.ts',
    ],
  },
  detection: {
    sources: [
      'node/code/runtimes/handler-evidence.ts',
      'node/master/functions/detection/*.ts',
      'node/master/functions/start-status.ts',
    ],
    moreTests: [
      'node/master/functions/derived-settings',
      'node/master/functions/detection/*',
      'node/master/functions/only-workers',
      'node/master/functions/release',
      'node/master/functions/start-status',
      'node/master/functions/static-sites',
    ],
  },
  fetch: {
    sources: [
      'cli/deploy/platform-part.ts',
      'node/code/platforms/*.ts',
      'node/code/runtimes/fetch/!(fetch-program|globals).ts',
      'node/code/runtimes/javascript/{interop,web-handler}.ts',
    ],
    moreTests: [
      'cli/platform-part',
      'node/code/{platforms,runtimes/fetch}/*',
      'node/master/functions/detection/fetch',
    ],
  },
  plans: {
    sources: ['node/code/plans/*.ts', 'node/code/manifests/{go-mod,go-source,pom}.ts'],
    moreTests: ['node/master/functions/derived-settings', 'node/master/functions/detection/*'],
  },
  replays: {
    sources: [
      'cli/projects/{aws,serverless}/async-events.ts',
      'cli/projects/cloudformation/event-configs.ts',
      'node/cluster/state/{deliveries,event-settings,apply/async-events}.ts',
      'node/cluster/store/history/failed-events.ts',
      'node/master/async-events/*.ts',
      'node/master/lambda/event-configs.ts',
      'node/master/runs/event-{backlog,spec}.ts',
      'protocols/schema/async-event.ts',
    ],
    moreTests: [
      'cli/projects/async-events',
      'node/api/rest/lambda-event-configs',
      'node/master/async-events/*',
    ],
  },
  brokers: {
    sources: [
      'node/calls/sources/kafka/{assignment,membership,options,source}.ts',
      'node/calls/sources/rabbitmq/*.ts',
      'node/calls/sources/until-raised.ts',
    ],
    moreTests: ['../model/brokers/kafka'],
  },
  commands: {
    sources: [
      'cli/commands/{domains,exec}.ts',
      'cli/deploy/command-output.ts',
      'cli/triggers/{source-flags,source-view}.ts',
      'node/api/rest/routes/{event-sources,exec,failed-deploys}.ts',
      'node/api/rest/schemas/event-sources.ts',
      'node/api/rest/source-metrics.ts',
      'node/api/ui/shared/{routes,trigger-rows}.ts',
    ],
    moreTests: ['cli/exec.slow', '../model/cluster/rest/{effects,tenants,triggers}'],
  },
  builds: {
    sources: [
      'node/base/lib/shell-quote.ts',
      'node/code/environments/command/!(toolchains).ts',
      'node/code/environments/npm/earlier-defaults.ts',
    ],
    moreTests: ['node/code/environments/build-steps.slow', 'node/code/environments/earlier-defaults'],
  },
  admission: {
    sources: [
      'node/base/os/process-slots.ts',
      'node/worker/handlers/{admission,fair-share,families,load-gate,scarce-resource}.ts',
      'node/worker/quota/scan-schedule.ts',
    ],
    moreTests: ['node/worker/resident-lifecycle.slow'],
  },
  paging: {
    sources: [
      'node/base/os/{swap,swap-devices}.ts',
      'node/worker/exec/resident/pager.ts',
      'node/worker/handlers/swap-space.ts',
      'node/worker/isolation/cgroup-memory.ts',
    ],
    moreTests: ['node/worker/{pager,swap-files,swap-space}'],
  },
  metering: {
    sources: [
      'node/base/os/loop-delay.ts',
      'node/worker/exec/usage-meter.ts',
      'node/worker/handlers/use-meter.ts',
    ],
  },
  // A test of this area must use a fake machine, so that no mutant reaches the kernel's tables or connections.
  firewall: {
    sources: [
      'cli/network-rules.ts',
      'node/api/service/rule-warnings.ts',
      'node/worker/firewall/!(machine|table).ts',
      'node/worker/workspace/network.ts',
    ],
    partly: {
      sources: ['node/master/scheduler/filters/platform.ts', 'node/worker/firewall/machine.ts'],
      mentioning: /Network|hasRules|lacks\.|ofCalls|word\.|line\b|uid ===/,
    },
  },
  'daemon-rules': {
    sources: [
      'node/cluster/state/{network-exceptions,outside-uses}.ts',
      'node/master/access/excluded-uses.ts',
    ],
    moreTests: ['node/cluster/state/network-exceptions'],
  },
  identities: {
    sources: [
      'node/api/rest/schemas/started-run.ts',
      'node/calls/gateway/instances/*.ts',
      'node/cluster/state/function-ids.ts',
      'node/calls/http/callees.ts',
      'protocols/schema/callers.ts',
    ],
    partly: {
      sources: ['node/master/access/token-service.ts', 'node/worker/workspace/identity.ts'],
      mentioning:
        /'invoke'|known\.ok|calls !==|AWS_|hasOwnEndpoint|API_PORT|isOnNetwork|lack !==|identity ===/,
    },
  },
  sandbox: {
    sources: ['node/master/functions/sandbox-warnings.ts', 'node/worker/isolation/layer-view.ts'],
    partly: { sources: ['node/worker/handlers/handler-process.ts'], mentioning: /grace|stop\(/i },
    moreTests: ['node/calls/host/graceful-stop'],
  },
  workspaces: {
    sources: ['node/worker/workspace/{command,layers,virtual-environment}.ts'],
  },
  isolation: {
    sources: [
      'node/base/os/{make-directory,mountinfo,own-cgroup,uid-range}.ts',
      'node/daemon/descriptor-watch.ts',
      'node/worker/exec/previous-runs.ts',
      'node/worker/isolation/{aside,probe,uid-sharing}.ts',
      'node/worker/quota/members.ts',
    ],
    moreTests: ['node/worker/isolation/uid-sharing.slow'],
  },
  templates: {
    sources: [
      'cli/projects/aws/{intrinsics,references}.ts',
      'cli/projects/cloudformation/*.ts',
      'cli/projects/output-directory.ts',
      'cli/projects/sam/*.ts',
      'node/base/lib/route-fallback.ts',
    ],
    moreTests: [
      'cli/projects/{authorizers,builds,cloudformation-references,cloudformation,event-sources}',
      'cli/projects/{invoke-policies,layers.slow,packaged,sam-apis,sam,values,verdicts,web-adapter}',
    ],
  },
  serverless: {
    sources: ['cli/projects/reading/patterns.ts', 'cli/projects/serverless/*.ts'],
    moreTests: [
      'cli/projects/{authorizers,event-sources,invoke-policies,serverless-dotenv,serverless-events}',
      'cli/projects/{serverless-harmless,serverless-resources,serverless-warnings,serverless,values}',
    ],
  },
  projects: {
    sources: [
      'cli/projects/aws/!(intrinsics|references).ts',
      'cli/projects/deploy/*.ts',
      'cli/projects/{detect,native,read-project}.ts',
      'cli/projects/packaging/*.ts',
      'cli/projects/reading/!(patterns).ts',
      'node/cluster/state/apply/projects.ts',
      'node/cluster/state/table.ts',
      'node/master/projects/*.ts',
    ],
    moreTests: [
      'cli/projects/layers.slow',
      'node/cluster/state/{domains,projects}',
      'node/master/functions/{deployments.slow,release}',
    ],
  },
  layers: {
    sources: [
      'node/code/manifests/in-layers.ts',
      'node/code/runtimes/javascript/layer-packages.ts',
      'node/code/runtimes/{layer-copies,layers}.ts',
      'node/worker/isolation/opt-view.ts',
      'node/worker/workspace/{lambda-layers,layer-copies}.ts',
    ],
    moreTests: ['node/code/environments/in-layers'],
  },
  tenancy: {
    sources: [
      'node/calls/http/tenancy.ts',
      'node/cluster/state/apply/tenants.ts',
      'node/cluster/state/tenants.ts',
      'node/master/access/tenant-service.ts',
    ],
    partly: {
      sources: [
        'node/api/service/cluster-view.ts',
        'node/api/service/events/event-log.ts',
        'node/cluster/state/*.ts',
        'node/cluster/state/apply/*.ts',
        'node/master/access/*.ts',
      ],
      mentioning: /tenant/i,
    },
    moreTests: [
      '../model/cluster/rest/tenants',
      'node/api/service/event-log.slow',
      'node/cluster/state/*',
      'node/master/{accounting.slow,tenant-deletion,tenant-reuse}',
      'node/master/functions/aliases',
    ],
  },
  relations: {
    sources: ['node/cluster/state/{relations,apply/deleted-names}.ts', 'protocols/schema/deleted-name.ts'],
    partly: {
      sources: ['node/cluster/state/state-store.ts'],
      mentioning: /RELATIONS|records\(|record\b|hasRows/,
    },
    moreTests: [
      'node/cluster/state/deleted-names',
      'node/master/{access/secret-service,functions/delete-function,tenant-deletion}',
    ],
  },
  invocation: {
    sources: ['node/calls/routing/*.ts'],
    moreTests: [
      'node/calls/host/{function-site,graceful-stop,loans,local-scaling.slow,sampling,site-queue}',
      'node/calls/host/site-scaler',
      'node/calls/logs/{history,pages}',
      'node/master/budgets/*',
      'node/master/budgets/workers/health',
    ],
  },
  queues: {
    sources: ['node/calls/queue/*.ts'],
    moreTests: ['node/calls/gateway/lent-routes', 'node/calls/host/site-queue', 'node/calls/routing/router'],
  },
  ejection: {
    sources: [
      'node/calls/host/site-health.ts',
      'node/base/lib/failure-streak.ts',
      'node/master/budgets/function-ejector.ts',
      'node/master/scheduler/{ejections,outliers,filters/failing-runs}.ts',
    ],
    moreTests: [
      'node/master/budgets/workers/health',
      'node/master/scheduler/failing-runs',
      'node/calls/routing/ejection',
    ],
  },
  'tenant-shares': {
    sources: [
      'node/api/rest/token-lease.ts',
      'node/base/lib/tenant-shares.ts',
      'node/cluster/state/audit-trail.ts',
      'node/cluster/store/blobs/fetch-shares.ts',
      'node/master/access/cluster-limits.ts',
      'node/master/files/{disk,push}-shares.ts',
    ],
    moreTests: ['node/calls/http/trusted-proxies', 'node/master/file-shares'],
  },
  outage: {
    sources: [
      'node/daemon/stored-state.ts',
      'node/master/budgets/local-starts.ts',
      'node/cluster/membership/{stall,removal-check}.ts',
    ],
  },
  levels: {
    sources: ['node/master/cluster/feature-level.ts', 'node/cluster/membership/level-guard.ts'],
    moreTests: ['node/master/cluster/feature-level'],
  },
  clocks: {
    sources: ['node/base/lib/guarded-clock.ts', 'node/master/cluster/clock-repair.ts'],
  },
  timers: {
    sources: [
      'node/base/lib/grid.ts',
      'node/cluster/consensus/{quiet,ticker}.ts',
      'node/master/budgets/review-turns.ts',
    ],
  },
  priority: {
    sources: [
      'node/base/lib/paused-time.ts',
      'node/worker/isolation/priority/{activity-probe,cgroup-usage,loop-budget}.ts',
      'node/worker/isolation/priority/{call-protection,cpu-domain,cpu-shares,load-meter}.ts',
      'node/worker/isolation/priority/{affinity,managed-process,own-cores,pause-choice,share-levels,time-slicer}.ts',
    ],
    moreTests: [
      'node/worker/isolation/{call-protection.slow,cpu-priorities.slow,kernel-reads,protection-cost}',
    ],
  },
  domains: {
    sources: ['node/calls/host/{domain-choice,domain-loads,site-domains}.ts'],
    moreTests: ['node/calls/host/site-domains'],
  },
  'request-log': {
    sources: [
      'cli/{function-logs,log-reader}.ts',
      'node/calls/gateway/child/request-sampler.ts',
      'node/calls/logs/{request-kinds,stored-requests}.ts',
    ],
    moreTests: ['cli/logs', 'node/calls/logs/history'],
  },
  'log-lines': {
    sources: ['node/calls/host/{call-log,line-buffer}.ts'],
    partly: {
      sources: [
        'node/calls/host/{direct-call,site-processes}.ts',
        'node/calls/logs/history.ts',
        'node/worker/process/session.ts',
      ],
      mentioning: /endLines|lineOwner|lineEnd|#deliver|resetLimits|MAX_LOG_TEXT|splitsPair|\brest\b/,
    },
    moreTests: ['node/calls/host/site-output'],
  },
  loans: {
    sources: [
      'node/calls/gateway/loans/*.ts',
      'node/calls/host/{loan-access,process-loan,process-view,server-log,site-loans}.ts',
      'node/worker/exec/resident/{dialer,server-connection,server-port}.ts',
    ],
    moreTests: [
      'node/calls/gateway/{granted-calls,paced-pipes,server-call-states,server-resends,ticket-routing,tickets}',
    ],
  },
  classes: {
    sources: ['node/llc/classes/!(root-group).ts', 'node/llc/traffic-limit.ts'],
    moreTests: ['node/llc/{classes-property,kept-guarantees}.slow', 'node/llc/partitions-crowded'],
  },
  partitions: {
    sources: [
      'node/llc/groups/{overlaps,shortage,survey}.ts',
      'node/llc/partitions/{foreign-changes,lease-changes,lease-threads,mount-monitor,rebalance}.ts',
    ],
    moreTests: [
      'node/llc/{classes,offline-domains,partitions-coexistence,partitions-recovery,partitions-writes}',
      'node/llc/{partitions,partitions-crowded,root-group,spare-ways.slow,warm-processes,yielding.slow}',
    ],
  },
  runs: {
    sources: [
      'node/llc/allocation/yielding.ts',
      'node/master/scheduler/queue/{awaited-ways,tenant-queue}.ts',
    ],
    moreTests: ['node/llc/{many-cores.slow,yielding.slow}', 'node/master/runs/{demands,scheduling-queue}'],
  },
  waiting: {
    sources: [
      'node/master/runs/{cpu-waivers,schedule-backlog}.ts',
      'node/master/scheduler/filters/{background-runs,schedule-copies}.ts',
      'node/worker/wait-meter.ts',
    ],
    partly: {
      sources: ['node/master/scheduler/{demand,filters/cpu-memory}.ts'],
      mentioning: /waive|scheduleIdOf|hasFreeShare/i,
    },
    moreTests: ['node/master/runs/cpu-waivers'],
  },
  revisions: {
    sources: [
      'node/cluster/state/revisions.ts',
      'node/code/runtimes/javascript/legacy.ts',
      'node/code/runtimes/python/shadowed.ts',
      'node/master/functions/{deploy-layers,deploy-revision}.ts',
      'protocols/schema/runtime-revision.ts',
    ],
    moreTests: ['node/code/runtimes/revisions.slow', 'node/master/functions/revisions'],
  },
  python: {
    sources: [
      'node/code/manifests/python/{own-project,workspace-member}.ts',
      'node/code/runtimes/http/start-file.ts',
      'node/code/runtimes/python/virtual-environment.ts',
    ],
    moreTests: ['node/code/environments/own-project', 'node/master/functions/servers'],
  },
  images: {
    sources: [
      'node/cluster/recovery/missing-images.ts',
      'node/code/images/!(image-worker|registry-http|registry-proxy).ts',
      'node/master/functions/image-keeper.ts',
    ],
    moreTests: ['node/code/images/*'],
  },
  demo: {
    sources: ['cli/demo/neighbours/{estimates,experiment,view}.ts', 'cli/selftest/{findings,load}.ts'],
  },
  'whole-functions': {
    sources: [
      'cli/{ids,long-help}.ts',
      'node/api/health/*.ts',
      'node/api/rest/function-summaries.ts',
      'node/calls/routing/call-tally.ts',
      'node/api/ui/shared/resource-text.ts',
      'node/master/functions/{delete-function,function-resources}.ts',
    ],
    moreTests: [
      'cli/{chosen-objects,function,program}',
      '../model/cluster/rest/functions',
      'node/calls/routing/cluster-activity',
    ],
  },
  dashboard: {
    sources: [
      'node/api/ui/shared/node-health.ts',
      'node/api/ui/{cache-text,cpu-rates,event-order,function-status,plain-text}.ts',
      'node/master/functions/failed-deploys.ts',
    ],
  },
  stages: {
    sources: [
      'node/base/lib/system-platform.ts',
      'node/cluster/state/release-commands.ts',
      'node/code/bundle/digest.ts',
      'node/code/environments/command/toolchains.ts',
      'node/code/runtimes/javascript/web-application.ts',
      'node/master/functions/{build-products,command-service,deploy-code-build,inspect-source}.ts',
      'node/master/functions/{find-start,procfile,release-service,sketch-code,stage-spec,unused-builds}.ts',
    ],
    moreTests: ['node/master/functions/build-command.slow'],
  },
  sensitivity: {
    sources: [
      'node/master/profiling/{findings,recommendation,resource-advice,trial-budget}.ts',
      'node/worker/profilers/trials/experiment.ts',
      'predictor/{interference,intervals,timings}.ts',
    ],
    partly: {
      sources: ['node/master/profiling/{benchmark-service,profile-notes}.ts'],
      mentioning: /[tT]rials|interference|rounds/,
    },
    moreTests: ['predictor/model/calibration'],
  },
  'node-placement': {
    sources: ['node/master/budgets/cache/*.ts', 'node/calls/routing/{call-delay,node-loads}.ts'],
    moreTests: ['node/calls/routing/balancer', 'node/master/budgets/cache/cache-placer.slow'],
  },
  scaling: {
    sources: [
      'node/calls/host/{budget,function-site,local-scaling,site-queue,site-scaler}.ts',
      'node/master/budgets/*.ts',
    ],
    moreTests: [
      'node/calls/host/{graceful-stop,local-scaling.slow}',
      'node/calls/routing/{aliases,balancer,ejection,hosted-work,instance-usage,invocations,last-instance}',
      'node/calls/routing/{loading,refusal-log,resolver,router,routing}',
      'node/master/budgets/{cache/cache-placer.slow,scaling.slow}',
      'node/master/sizing/call-evidence',
    ],
  },
};

export const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/**
 * Returns the files that match the patterns.
 * @throws if a pattern matches nothing, so that a moved file cannot silently drop out of its area
 */
export const expand = (patterns: readonly string[]): string[] =>
  patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: ROOT }).sort();
    if (files.length === 0) throw new Error(`no file matches ${pattern}; update test/mutation/areas.ts`);
    return files;
  });

/** Returns the quick tests of the nearest directory that mirrors a source directory. */
function mirrorOf(directory: string): string[] {
  const tests = globSync(`test/unit/${directory}/*.test.ts`, { cwd: ROOT });
  return tests.length > 0 ? tests.filter((file) => !file.includes('.slow.')) : mirrorOf(dirname(directory));
}

/** Returns what a test and its fixtures import. */
function importedBy(test: string): Set<string> {
  const files = new Set([test]);
  for (const file of files)
    if (file.startsWith('test/'))
      for (const { target, isTypeOnly } of importsOf(file, read(file)))
        if (!isTypeOnly && existsSync(join(ROOT, target))) files.add(target);
  return files;
}

/** Returns the quick tests that mirror a source of the area and import one, and its `moreTests`. */
export function testsOf({ sources, partly, moreTests = [] }: Area): string[] {
  const files = expand([...sources, ...(partly?.sources ?? [])]);
  const mirrored = [...new Set(files.map(dirname))].flatMap(mirrorOf);
  const direct = mirrored.filter((test) => !importedBy(test).isDisjointFrom(new Set(files)));
  return [...new Set([...direct, ...expand(moreTests.map((name) => `test/unit/${name}.test.ts`))])].sort();
}

export function mutantsIn({ sources, partly }: Area): Mutant[] {
  const whole = expand(sources);
  const others = expand(partly?.sources ?? []).filter((file) => !whole.includes(file));
  const forbidden = [...whole, ...others].find((file) => matchesGlob(file, NEVER_MUTATED));
  if (forbidden !== undefined) throw new Error(`${forbidden} must never be mutated`);
  const generate = (file: string): Mutant[] => mutantsOf(file, read(file));
  return [
    ...whole.flatMap(generate),
    ...others.flatMap(generate).filter(({ context }) => partly?.mentioning.test(context)),
  ];
}
