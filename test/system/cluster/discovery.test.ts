import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NO_OWN_LAN, OwnLan } from '../../support/own-lan.ts';
import { NO_OWN_NAMES, OwnNames } from '../../support/own-names.ts';
import { ownPort } from '../../support/own-port.ts';

test('members find each other through a DNS name, even after all their addresses change', {
  skip: NO_OWN_NAMES,
}, async () => {
  await using cluster = await TestCluster.create();
  using names = new OwnNames();
  const port = await ownPort();
  const hosts = (net: number) => [1, 2, 3].map((node) => `127.0.${net}.${node}`);
  const address = (host: string) => `/ip4/${host}/tcp/${port}`;
  const joinFlags = ['--join', `dns:members.example:${port}`];
  // The name also lists nodes that have not started, so a joining node must skip those and its own address.
  names.set({ 'members.example': hosts(8).toReversed() });
  const [first = '', ...others] = hosts(8);
  await cluster.add(['--listen', address(first)], undefined, names.command);
  for (const host of others) {
    const flags = ['--listen', address(host), ...joinFlags, '--token-file', cluster.tokenFile];
    await cluster.add(flags, undefined, names.command);
  }
  await cluster.untilVoters(3);

  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
  names.set({ 'members.example': hosts(9) });
  const moved = hosts(9).map((host) => ['--listen', address(host), ...joinFlags]);
  await Promise.all(cluster.nodes.map((node, index) => node.restart(moved[index] ?? [], cluster.flags)));
  await cluster.master();
  await eventually('all members to have their new addresses', async () => {
    const { members } = (await cluster.first.get('/cluster')).json;
    const told = members.flatMap((member: { addresses: readonly string[] }) => member.addresses);
    return hosts(9).every((host) => told.includes(address(host)));
  });
});

test('a node finds members by mDNS, and joins the cluster whose token it has', {
  skip: NO_OWN_LAN,
}, async () => {
  await using cluster = await TestCluster.create();
  using lan = await OwnLan.open();
  const first = await cluster.add(['--mdns'], undefined, lan.command);
  // mDNS also discovers this node, which belongs to another cluster.
  await cluster.add(['--mdns'], undefined, lan.command);
  const flags = ['--join', 'mdns', '--token-file', first.tokenFile];
  const joined = await cluster.add(flags, undefined, lan.command);
  const [program = '', ...rest] = lan.command;
  const status = [process.execPath, BUNDLE, 'node', '--json', '--stale'];
  const members = await eventually('the node to be admitted', async () => {
    const { stdout } = await promisify(execFile)(program, [...rest, ...status], { env: joined.environment });
    const found = JSON.parse(stdout).members;
    return found.length === 2 && found;
  });
  assert.deepEqual(
    members.map(({ name }: { name: string }) => name).sort(),
    [first.name, joined.name].sort(),
  );
});
