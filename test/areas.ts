/**
 * The long tests of one outside system, language or tool, which `.ci/run` leaves out while their area is unchanged.
 * A test that no area lists always runs. `test/unit/selection.test.ts` checks this table against the import graph.
 */
import type { Area } from './selection.ts';

const daemons = (names: string): string[] => names.split(' ').map((name) => `system/cluster/${name}`);

export const AREAS: Readonly<Record<string, Area>> = {
  'Linux processes and sandboxes': {
    sources: [
      'node/worker/{exec,handlers,isolation,launcher,process,profilers,quota,warm,workspace}/**',
      'node/worker/*.ts',
    ],
    tests: [
      'unit/node/worker/{*,exec/*,isolation/*,launcher/*}.slow',
      'unit/{launcher-arm64,without-*}.slow',
      ...daemons('cpu-shares crash-cleanup ephemeral-files long-data-path'),
    ],
  },
  'the checks of the machine': {
    sources: ['node/daemon/doctor/**'],
    tests: ['unit/node/daemon/doctor/*.slow'],
  },
  "volumes' file systems": {
    sources: ['node/{worker,master}/volumes/**', 'cli/**/*volume*'],
    tests: [
      'unit/node/worker/volumes/*.slow',
      ...daemons('volume-adoption volume-health volume-storage volume-backups'),
    ],
  },
  nftables: {
    sources: [
      'node/worker/firewall/**',
      'node/worker/launcher/{firewall,network}.c',
      '{cli,node}/**/network-rules.ts',
      'node/base/net/{permit,permitted-lookup,outbound-policy,tenant-rules,host-names}.ts',
      'node/calls/sources/dial-guard.ts',
    ],
    tests: daemons('network-rules network-names network-daemon member-addresses'),
  },
  resctrl: {
    sources: ['node/llc/**'],
    tests: ['unit/node/llc/*.slow', ...daemons('partitions memory-traffic resctrl-crowded')],
  },
  'valgrind and page tables': {
    sources: ['node/worker/{profilers,observation}/**', 'node/master/profiling/**', 'predictor/onepass/**'],
    tests: ['unit/node/worker/observation/*.slow', ...daemons('benchmark handler-profile observation')],
  },
  TensorFlow: {
    sources: [
      'predictor/{*.ts,model/**,data/**}',
      'node/master/sizing/train*',
      'node/api/service/sync/model-sync.ts',
    ],
    tests: ['unit/predictor/**/*.slow', 'system/long/training.slow', ...daemons('model')],
  },
  'languages and their installers': {
    sources: [
      'node/code/{runtimes,environments,manifests,plans,platforms}/**',
      'node/code/bundle/{ignore-files,pack}.ts',
      'examples/**',
    ],
    tests: [
      'unit/node/code/{runtimes,environments}/*.slow',
      'system/long/npm-builds',
      ...daemons('examples build-proxy'),
    ],
  },
  'images and buildah': {
    sources: ['node/code/images/**', '{cli,node}/**/*{image,docker}*.ts'],
    tests: ['unit/node/code/images/*.slow', ...daemons('images dockerfiles')],
  },
  "Lambda's clients": {
    sources: ['node/**/lambda/**', 'node/code/runtimes/provided/**', 'node/**/*layer*'],
    tests: daemons('lambda lambda-management function-calls layers'),
  },
  'SAM and Serverless': {
    sources: ['cli/projects/**', 'node/master/projects/**'],
    tests: daemons('projects'),
  },
  RabbitMQ: {
    sources: [
      'node/base/net/amqp*',
      'cli/triggers/**',
      'node/master/triggers/queue/**',
      'node/calls/sources/rabbitmq/**',
    ],
    tests: daemons('triggers'),
  },
  SQS: {
    sources: ['node/{calls,master}/sources/**'],
    tests: daemons('event-sources'),
  },
  restic: {
    sources: [
      'node/cluster/recovery/repository/**',
      'node/master/backups/**',
      'cli/{repository,commands/backups}.ts',
    ],
    tests: daemons('scheduled-backups damaged-backups volume-backups'),
  },
  nginx: {
    sources: [
      'node/calls/{http,gateway,entries/urls}/**',
      'node/base/net/{llhttp,request-*,response-*}.ts',
      'node/code/runtimes/{http,static}/**',
    ],
    tests: daemons('proxy trusted-proxy nginx-differences static-sites framing'),
  },
  'libp2p and DNS': {
    sources: ['node/cluster/mesh/**', 'node/cluster/membership/*discovery.ts'],
    tests: ['unit/node/cluster/mesh/*.slow', 'system/long/gossip.slow', ...daemons('discovery')],
  },
  OpenID: {
    sources: ['node/calls/entries/authorizers/**'],
    tests: daemons('authorizers'),
  },
  OpenTelemetry: {
    sources: ['node/base/tracing/**', 'node/calls/logs/otlp-logs.ts', 'node/**/*-trace{,s}.ts'],
    tests: daemons('traces'),
  },
  Chromium: {
    sources: ['node/api/ui/**', 'client/**', 'cli/bin/build-ui.mjs'],
    tests: ['system/ui/*'],
  },
  'shells and mandoc': {
    sources: ['cli/{completion/**,commands/completion.ts,manual.ts}'],
    tests: ['system/long/cli/{completion,manual}'],
  },
};
