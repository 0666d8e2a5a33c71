import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  chooseDefaultRange,
  findTaken,
  NARROW_RUN_UIDS,
  UidPool,
  WIDE_RUN_UIDS,
} from '../../../../../node/base/os/uid-range.ts';
import { parseUidRange } from '../../../../../node/daemon/config/values.ts';

describe('a range of user ids', () => {
  test('a uid range is parsed from FIRST-LAST, and must not include system users or the user nobody', () => {
    assert.deepEqual(parseUidRange(' 60800-61183 '), { ok: true, value: { first: 60_800, last: 61_183 } });
    assert.deepEqual(parseUidRange('70000-70000'), { ok: true, value: { first: 70_000, last: 70_000 } });
    const wrong = [
      '',
      '7',
      '0-99',
      '999-1001',
      '2-1',
      '65000-66000',
      '65534-65534',
      '4294967290-4294967295',
      'a-b',
    ];
    for (const text of [...wrong, '100000-200000', 7, null]) {
      const parsed = parseUidRange(text);
      assert.match(parsed.ok ? `took ${text}` : parsed.error, /at most 65536 user ids/);
    }
  });

  test('a uid range is taken if it overlaps an existing user, group or subordinate range', () => {
    const nobody = { users: 'root:x:0:0:root:/root:/bin/sh\n+::::::\n', groups: 'adm:x:4:\n', subIds: '' };
    const range = { first: 1000, last: 1009 };
    assert.equal(findTaken(range, nobody), null);
    const users = 'below:x:999:999::/:\nabove:x:1010:1010::/:\n';
    assert.equal(findTaken(range, { ...nobody, users, subIds: 'me:900:100\nyou:1010:65536\n' }), null);
    assert.equal(findTaken(range, { ...nobody, users: 'me:x:1009:0::/:\n' }), 'the user "me" (1009)');
    assert.equal(findTaken(range, { ...nobody, groups: 'us:x:1000:me\n' }), 'the group "us" (1000)');
    assert.equal(findTaken(range, { ...nobody, subIds: 'me:900:101\n' }), 'the sub-ids of "me" (from 900)');
    assert.equal(findTaken(range, { ...nobody, subIds: 'me:1005:2\n' }), 'the sub-ids of "me" (from 1005)');
  });

  test('the default range is wide unless an account, login.defs or the user namespace rules that out', () => {
    const whole = '         0          0 4294967295\n';
    const choose = ({ users = '', subIds = '', loginDefs = '', maps = [whole, whole] }) =>
      chooseDefaultRange({ users, groups: '', subIds }, { loginDefs, maps });
    const debian =
      'UID_MIN\t1000\nUID_MAX\t60000\nSUB_UID_MIN 100000\nSUB_UID_MAX 600100000\n#GID_MAX 4000000000\n';
    assert.equal(choose({ loginDefs: debian, subIds: 'me:100000:65536\n' }), WIDE_RUN_UIDS);
    assert.equal(choose({ maps: ['0 1000 1\n2100000000 5000 65536\n', ''] }), WIDE_RUN_UIDS);
    assert.equal(choose({ loginDefs: 'SUB_UID_MIN 2147483648\nSUB_UID_MAX 4294967294\n' }), WIDE_RUN_UIDS);
    for (const machine of [
      { users: 'me:x:2100000007:0::/:\n' },
      { subIds: 'root:1000000:2147483648\n' },
      { loginDefs: `${debian}SUB_UID_MAX 4294967294\n` },
      { maps: ['0 100000 65536\n', '0 100000 65536\n'] },
      { maps: [whole, '2100000000 5000 65535\n'] },
    ])
      assert.equal(choose(machine), NARROW_RUN_UIDS, JSON.stringify(machine));
  });

  test('the uid pool starts at its offset, and wraps around', () => {
    const pool = new UidPool({ first: 5, last: 7 }, 2);
    assert.deepEqual([pool.take(), pool.take(), pool.take(), pool.take()], [7, 5, 6, null]);
  });

  test('the uid pool first allocates the uid that was released longest ago', () => {
    const pool = new UidPool({ first: 5, last: 7 });
    assert.deepEqual([pool.take(), pool.take(), pool.take(), pool.take()], [5, 6, 7, null]);
    pool.release(6);
    pool.release(5);
    assert.equal(pool.size, 2);
    assert.deepEqual([pool.take(), pool.take(), pool.take()], [6, 5, null]);
  });
});
