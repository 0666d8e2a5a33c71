import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  formatOf,
  messageOf,
  type Notification,
} from '../../../../../node/master/triggers/problems/messages.ts';
import { ofFunction } from '../../../../../protocols/schema/problem.ts';
import type { WebhookFormat } from '../../../../../protocols/schema/webhook.ts';

const subject = { kind: 'function', tenant: 'acme', name: 'shop' } as const;
const started = (details: string) =>
  ({
    type: 'problem.started',
    problem: { code: 'calls-failed', subject, details },
    others: [],
    unrecorded: 0,
  }) as const;
const CLUSTER = { id: '3f1c9a52d0e8', name: 'alpha' };
const write = (notification: Notification, format: WebhookFormat) =>
  messageOf(notification, format, CLUSTER, 0);
const bodyOf = (...given: Parameters<typeof write>) => JSON.parse(write(...given).body);
const PREFIX = 'fsched cluster alpha (3f1c9a52): problem with function shop of acme: ';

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
  assert.deepEqual(bodyOf(started('<!channel> & <http://a|b>'), 'slack'), {
    text: `${PREFIX}&lt;!channel&gt; &amp; &lt;http://a|b&gt;`,
    mrkdwn: false,
    unfurl_links: false,
    unfurl_media: false,
  });
});

test('Discord gets no mention, link or markup, and at most 2,000 characters', () => {
  assert.deepEqual(bodyOf(started('@everyone [a](b) *c* \\'), 'discord'), {
    content: `${PREFIX}\\@\u200beveryone \\[a\\](b) \\*c\\* \\\\`,
    allowed_mentions: { parse: [] },
    flags: 4,
  });
  assert.ok(bodyOf(started('*'.repeat(5000)), 'discord').content.length <= 2000);
});

test('no text mentions anyone, and references to aliases stay whole', () => {
  const { text } = bodyOf(started('@channel (@all) x@everyone shop@live'), 'slack');
  assert.equal(text, `${PREFIX}@\u200bchannel (@\u200ball) x@\u200beveryone shop@live`);
});

test('a message has the command that shows more, with no name that a shell would interpret', () => {
  const commandOf = (name: string) => {
    const problem = ofFunction('calls-failing', { tenant: 'acme', name }, 'it fails');
    return /"(.*)" shows more$/.exec(bodyOf({ ...started(''), problem }, 'json').data.message)?.[1];
  };
  assert.equal(commandOf('shop'), 'fsched logs shop --tenant acme');
  assert.equal(commandOf('$(reboot)'), 'fsched logs NAME --tenant acme');
});

test('ntfy gets one line of at most 4,096 bytes, with a high priority only for a problem', () => {
  const { headers, body } = write(started(`a\r\nTitle: ${'€'.repeat(5000)}`), 'ntfy');
  assert.deepEqual(headers, { 'content-type': 'text/plain; charset=utf-8', 'x-priority': 'high' });
  assert.doesNotMatch(body, /[\r\n]/);
  assert.ok(Buffer.byteLength(body) <= 4096);
  const ended = write(
    {
      type: 'problem.ended',
      subject: { ...subject, tenant: 'default' },
      code: 'calls-failing',
      others: [],
      lasting: 1,
    },
    'ntfy',
  );
  assert.equal(
    ended.body,
    'fsched cluster alpha (3f1c9a52): the problem with function shop has ended (calls-failing), but it has 1 other problem',
  );
  assert.equal(ended.headers['x-priority'], 'default');
});

test('other receivers get the fields as JSON', () => {
  assert.deepEqual(bodyOf(started('<b>'), 'json'), {
    type: 'problem.started',
    timestamp: '1970-01-01T00:00:00.000Z',
    data: { ...subject, code: 'calls-failed', message: '<b>', cluster_id: CLUSTER.id, cluster_name: 'alpha' },
  });
});

test('a message about many subjects counts them and tells an overflow, however long its cause is', () => {
  const others = Array.from({ length: 949 }, (_, at) => ({ ...subject, name: `f${at}` }));
  const many = { ...started('x'.repeat(2000)), others, unrecorded: 275 };
  assert.match(
    bodyOf(many, 'slack').text,
    /shop of acme and 949 more \(function f0 of acme, .*\.\.\.\) .* by 275,/,
  );
  const { data } = bodyOf(many, 'json');
  assert.equal(data.others.length, 949);
  assert.deepEqual(data.others[948], { ...subject, name: 'f948', code: 'calls-failed' });
  assert.equal(data.unrecorded, 275);
});
