import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registerAudit } from '../../../cli/commands/audit.ts';
import { runCommand } from './run-command.ts';

const ENTRY = {
  at: '2025-01-31T12:00:00Z',
  who: 'ci',
  token_id: null,
  node: 'a',
  action: 'POST',
  subject: 's',
};

test('the audit table has the addresses of clients, unless all of them are local', async (t) => {
  const tableOf = async (...addresses: (string | undefined)[]): Promise<string> => {
    const entries = addresses.map((client_address) => ({ ...ENTRY, client_address }));
    const { stdout } = await runCommand(t, registerAudit, 'audit', {
      'GET /audit': [200, { entries, total: entries.length }],
      'GET /cluster': [200, { members: [] }],
    });
    return stdout;
  };
  assert.match(await tableOf('127.0.0.1', '198.51.100.7'), /CLIENT.*127\.0\.0\.1.*198\.51\.100\.7/s);
  assert.doesNotMatch(await tableOf('127.0.0.1', '::1', undefined), /CLIENT/);
});
