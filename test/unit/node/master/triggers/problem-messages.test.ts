import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatOf, messageOf } from '../../../../../node/master/triggers/problems/messages.ts';

const subject = { kind: 'function', tenant: 'acme', name: 'shop' } as const;
const started = (message: string) => ({ type: 'problem.started', subject, message }) as const;
const bodyOf = (...given: Parameters<typeof messageOf>) => JSON.parse(messageOf(...given).body);
const PREFIX = 'fsched: problem with function shop of acme: ';

test('the format follows from the address', () => {
  for (const [url, format] of Object.entries({
    'https://hooks.slack.com/services/T00000000/B00000000/XXXXXXXX': 'slack',
    'https://discord.com/api/webhooks/123/a-b_c': 'discord',
    'https://discord.com/api/v10/webhooks/123/abc?thread_id=4': 'discord',
    'https://discord.com/api/webhooks/123/abc/github': 'json',
    'https://ntfy.sh/topic': 'ntfy',
    'https://ntfy.example.org/topic?auth=abc': 'ntfy',
    'https://example.org/services/alerts': 'json',
    'https://discord.com/api/webhooks/1/KEY/slack': 'slack',
  }))
    assert.equal(formatOf(url), format, url);
});

test('Slack gets no mention, link or markup', () => {
  assert.deepEqual(bodyOf(started('<!channel> & <http://a|b>'), 'slack', 0), {
    text: `${PREFIX}&lt;!channel&gt; &amp; &lt;http://a|b&gt;`,
    mrkdwn: false,
    unfurl_links: false,
    unfurl_media: false,
  });
});

test('Discord gets no mention, link or markup, and at most 2,000 characters', () => {
  assert.deepEqual(bodyOf(started('@everyone [a](b) *c* \\'), 'discord', 0), {
    content: `${PREFIX}\\@everyone \\[a\\](b) \\*c\\* \\\\`,
    allowed_mentions: { parse: [] },
    flags: 4,
  });
  assert.ok(bodyOf(started('*'.repeat(5000)), 'discord', 0).content.length <= 2000);
});

test('ntfy gets one line of at most 4,096 bytes, with a high priority only for a problem', () => {
  const { headers, body } = messageOf(started(`a\r\nTitle: ${'€'.repeat(5000)}`), 'ntfy', 0);
  assert.deepEqual(headers, { 'content-type': 'text/plain; charset=utf-8', 'x-priority': 'high' });
  assert.doesNotMatch(body, /[\r\n]/);
  assert.ok(Buffer.byteLength(body) <= 4096);
  const ended = messageOf({ type: 'problem.ended', subject: { ...subject, tenant: 'default' } }, 'ntfy', 0);
  assert.equal(ended.body, 'fsched: the problem with function shop has ended');
  assert.equal(ended.headers['x-priority'], 'default');
});

test('other receivers get the fields as JSON', () => {
  assert.deepEqual(bodyOf(started('<b>'), 'json', 0), {
    type: 'problem.started',
    timestamp: '1970-01-01T00:00:00.000Z',
    data: { ...subject, message: '<b>' },
  });
});
