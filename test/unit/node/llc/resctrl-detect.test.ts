/** Detection of resctrl from the /proc files and mounts of fake machines. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { detectResctrl } from '../../../../node/llc/resctrl/detect.ts';
import { scratch, writeFiles } from '../../../support/builders/directories.ts';

interface FakeKernel {
  readonly flags?: string;
  readonly vendor?: string;
  readonly model?: number;
  readonly registered?: boolean;
  readonly cmdline?: string;
  readonly mount?: string;
  /** Files below the mount point, by path. */
  readonly files?: Readonly<Record<string, string>>;
}

const L3 = { schemata: 'L3:0=ffff\n', 'info/L3/num_closids': '16\n' };
const ROOT = '/sys/fs/resctrl';
const mountLine = (point = ROOT, options = 'rw,relatime') => `resctrl ${point} resctrl ${options} 0 0\n`;

async function detect(kernel: FakeKernel) {
  const vendor = kernel.vendor ?? 'GenuineIntel';
  const cpu = `vendor_id\t: ${vendor}\ncpu family\t: 6\nmodel\t\t: ${kernel.model ?? 106}\n`;
  const registered = kernel.registered === false ? '' : 'nodev\tresctrl\n';
  using prefix = scratch({
    'proc/cpuinfo': `processor\t: 0\n${cpu}flags\t\t: fpu ${kernel.flags ?? ''} sse\n\n`,
    'proc/filesystems': `nodev\tsysfs\n${registered}\text4\n`,
    'proc/cmdline': `BOOT_IMAGE=/vmlinuz ro ${kernel.cmdline ?? ''}\n`,
    'proc/mounts': `sysfs /sys sysfs rw 0 0\n${kernel.mount ?? ''}`,
  });
  writeFiles(prefix.at(kernel.mount?.split(' ')[1] ?? ROOT), kernel.files ?? {});
  const detection = await detectResctrl({ procRoot: prefix.at('proc'), mountPrefix: prefix.path });
  return { ...detection, message: detection.message.replaceAll(prefix.path, '') };
}

describe('detection of resctrl', () => {
  test('resctrl detection accepts a mount that supports L3 allocation', async () => {
    const found = await detect({ flags: 'cat_l3', mount: mountLine(), files: L3 });
    assert.equal(found.kind, 'usable');
    assert.ok(found.kind === 'usable' && found.root.endsWith(ROOT) && !found.cdp);
  });

  test('resctrl detection accepts any mount point, CDP, and a CPU without the feature flag (Haswell)', async () => {
    const files = { schemata: '', 'info/L3DATA/num_closids': '2\n', 'info/L3CODE/num_closids': '2\n' };
    const found = await detect({ mount: mountLine('/mnt/resctrl', 'rw,cdp'), files });
    assert.ok(found.kind === 'usable' && found.root.endsWith('/mnt/resctrl') && found.cdp);
  });

  test('resctrl detection explains how to mount resctrl', async () => {
    const found = await detect({ flags: 'cat_l3' });
    assert.equal(found.kind, 'not-mounted');
    assert.match(found.message, /run "mount -t resctrl resctrl \/sys\/fs\/resctrl"/);
    assert.equal((await detect({ model: 63 })).kind, 'not-mounted');
  });

  test('resctrl detection reports a read-only mount as not permitted', async () => {
    const readOnly = await detect({ mount: mountLine(ROOT, 'ro'), files: L3 });
    assert.equal(readOnly.kind, 'not-permitted');
    assert.match(readOnly.message, /as root/);
  });

  test('resctrl detection does not mistake the rdtscp flag for cache allocation', async () => {
    const found = await detect({ flags: 'rdtscp rdt_a mba', registered: false });
    assert.equal(found.kind, 'cpu-lacks-cat');
    assert.doesNotMatch(found.message, /hypervisor/);
    assert.match((await detect({ flags: 'hypervisor', registered: false })).message, /hypervisor/);
  });

  test('resctrl detection recognizes a kernel that was built without resctrl', async () => {
    const found = await detect({ flags: 'cat_l3', registered: false });
    assert.equal(found.kind, 'kernel-lacks-resctrl');
    assert.match(found.message, /CONFIG_X86_CPU_RESCTRL/);
  });

  test('resctrl detection reports that Skylake-X needs a boot option', async () => {
    const files = { schemata: 'MB:0=100\n', 'info/MB/num_closids': '8\n' };
    const skylake = { flags: 'cat_l3', model: 85 };
    for (const kernel of [
      skylake,
      { ...skylake, registered: false },
      { ...skylake, mount: mountLine(), files },
    ]) {
      const found = await detect(kernel);
      assert.equal(found.kind, 'disabled-at-boot');
      assert.match(found.message, /rdt=l3cat/);
    }
    assert.equal((await detect({ ...skylake, cmdline: 'rdt=cmt,l3cat' })).kind, 'not-mounted');
    assert.equal((await detect({ ...skylake, vendor: 'AuthenticAMD' })).kind, 'not-mounted');
    assert.equal((await detect({ flags: 'cat_l3', cmdline: 'rdt=!l3cat' })).kind, 'disabled-at-boot');
  });

  test('resctrl detection recognizes a mount that supports only monitoring or bandwidth throttling', async () => {
    const files = { schemata: 'MB:0=100\n', 'info/MB/num_closids': '8\n', 'info/L3_MON/num_rmids': '64\n' };
    assert.equal((await detect({ mount: mountLine(), files })).kind, 'no-l3-allocation');
  });

  test("resctrl detection requires at least one CLOSID besides the root group's", async () => {
    const files = { ...L3, 'info/L3/num_closids': '1\n' };
    assert.equal((await detect({ mount: mountLine(), files })).kind, 'no-free-closids');
  });

  test('resctrl detection returns a result even without procfs', async () => {
    const found = await detectResctrl({ procRoot: '/nowhere' });
    assert.equal(found.kind, 'cpu-lacks-cat');
  });
});
