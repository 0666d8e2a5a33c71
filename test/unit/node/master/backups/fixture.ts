/** The master's backup services over a real state, with fake nodes and a fake repository. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { keyIdOf, type Owner, open, seal } from '../../../../../node/base/secrets/sealing.ts';
import { BackupService } from '../../../../../node/master/backups/backup-service.ts';
import type { SetUpRequest } from '../../../../../node/master/backups/backup-setup.ts';
import { PlanStore } from '../../../../../node/master/backups/plan-store.ts';
import { VolumeRestores } from '../../../../../node/master/backups/volume-restores.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { SealedSecret, Secret } from '../../../../../protocols/schema/secret.ts';
import type { Volume } from '../../../../../protocols/schema/volume.ts';
import { putVolume } from '../../../../support/builders/volumes.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { FakeRepository } from '../../../../support/fake-repository.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { NODE_A } from '../runs/scheduling-fixture.ts';
import { volumeCluster } from '../volumes/fixture.ts';

export const KEY = new Uint8Array(32);
export const REQUEST: SetUpRequest = {
  address: '/backups',
  cron: '0 3 * * *',
  timezone: 'UTC',
  keepSeconds: 3600,
  credentials: { password: 'hunter2' },
};

export function backupCluster(level?: number) {
  const cluster = volumeCluster(level);
  const { stateStore, apply, clock, replies, hosts } = cluster;
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  const repository = new FakeRepository(() => clock.nowMs());
  const world = {
    clusterId: 'cluster',
    files: 'v1',
    missing: new Set<string>(),
    openStates: 0,
    imported: [] as string[],
  };
  const connections: { password: string; isBackground: boolean }[] = [];
  const archiveOf = ({ name }: Volume) => Buffer.from(`${name} ${world.files}`);
  replies.snapshot = ({ volume }) => ({ type: 'volume', archiveBytes: archiveOf(volume).length });
  replies.read = ({ volume }) => ({ type: 'volume', chunk: archiveOf(volume) });
  replies.write = ({ volume, step }) => {
    assert.ok(step.type === 'write');
    world.imported.push(`${volume.tenant}/${volume.name}: ${Buffer.from(step.chunk)}`);
    return { type: 'volume' };
  };
  let ids = 0;
  const common = {
    stateStore,
    clock,
    logger: silentLogger,
    secretService: {
      seal: async (owner: Owner, secrets: readonly Secret[]) =>
        succeed(secrets.map((each) => seal(KEY, owner, each))),
      open: (owner: Owner, sealed: readonly SealedSecret[]) =>
        succeed(sealed.flatMap((each) => open(KEY, owner, each) ?? [])),
    },
    connectRepository: (
      _address: string,
      { password }: { password: string },
      { isBackground }: { isBackground: boolean },
    ) => {
      connections.push({ password, isBackground });
      return repository;
    },
  };
  const propose = async (command: Command) => succeed(apply(command));
  const plans = new PlanStore({ ...common, propose });
  const restores = new VolumeRestores({ ...common, plans, transfers: cluster.transfers, nodes: () => hosts });
  const newMaster = () =>
    new BackupService({
      ...common,
      plans,
      propose,
      restores,
      volumes: cluster.service,
      random: { id: () => `b${++ids}` },
      clusterId: () => world.clusterId,
      directoryProblem: async (path) => (path === '/data' ? 'it is the data directory' : null),
      async openState() {
        world.openStates++;
        const content = Readable.from([Buffer.from('state')]);
        const close = async () => void world.openStates--;
        return succeed({
          content,
          keyFile: 'cluster-key',
          missing: world.missing,
          [Symbol.asyncDispose]: close,
        });
      },
    });
  const backups = newMaster();
  const idle = async () => {
    for (let turn = 0; turn < 10; turn++) await settled();
  };
  return {
    ...cluster,
    repository,
    world,
    connections,
    secretService: common.secretService,
    plans,
    restores,
    backups,
    newMaster,
    idle,
    plan: () => stateStore.backupPlan ?? assert.fail(),
    addVolume: (changes: Partial<Volume> = {}) => apply(putVolume({ node: NODE_A, ...changes })),
    setUp: (changes: Partial<SetUpRequest> = {}) => backups.setUp({ ...REQUEST, ...changes }).finally(idle),
    /** Makes a backup, a second later. */
    backUp(files = world.files) {
      world.files = files;
      clock.advance(1000);
      return backups.requestBackup().finally(idle);
    },
  };
}
