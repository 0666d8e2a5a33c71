import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withVolumes } from '../../../../../node/master/functions/deploy-volumes.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const BARE = { ...handlerTask('f'), settings: {} };

function decide(...request: Parameters<typeof withVolumes>) {
  const outcome = withVolumes(...request);
  assert.ok(outcome.ok);
  return [outcome.value.task.settings, outcome.value.warnings.map((each) => /keeps the/.exec(each)?.[0])];
}

test('volumes stay until a request detaches them', () => {
  const other = mounting({}, ['other:/data:8T', 'small:/s:16M']);
  assert.deepEqual(decide(BARE, undefined, false), [{}, []]);
  assert.deepEqual(decide(mounting(), mounting(), false), [mounting().settings, []]);
  assert.deepEqual(decide(BARE, mounting(), false), [mounting().settings, ['keeps the']]);
  assert.deepEqual(decide(BARE, mounting(), true), [{}, []]);
  assert.deepEqual(decide(mounting({}, []), mounting(), false), [{}, []]);
  assert.deepEqual(decide(other, mounting(), false), [other.settings, []]);
});

test('a version that cannot have its volumes is refused', () => {
  const tasks = [
    TASK,
    mounting({ settings: { urlAlias: 'live' } }),
    mounting({ settings: { static: '.' } }),
    ...['a:/a:15M', 'a:/a:9T', 'a:/usr'].map((mount) => mounting({}, [mount])),
  ];
  for (const task of tasks)
    assert.equal(withVolumes(task, mounting(), false).ok, false, JSON.stringify(task.settings));
});
