/**
 * Every way to call a function behaves alike, wherever the call is served. This table checks each behaviour for each
 * entry in each place, against one real daemon per place. A cell that does not apply is reported as skipped, with its
 * reason. To run some cells, match their names:
 *
 *     node --test --test-name-pattern 'borrowed, TLS: .*revocation.*WebSocket' test/system/cluster/conformance.test.ts
 */
import { after, describe, test } from 'node:test';
import { noCertificates } from '../../support/certificates.ts';
import { RUN_AS } from '../../support/daemon-process.ts';
import { ACCESS } from './conformance/access.ts';
import { type Behaviour, Cell } from './conformance/cell.ts';
import { ENTRIES, type Entry } from './conformance/entries.ts';
import { RECORDS } from './conformance/records.ts';
import { RETRIES, untilGatewayServes } from './conformance/retries.ts';
import { type Place, Site } from './conformance/site.ts';
import { TRANSPORT } from './conformance/transport.ts';
import { VERSIONS } from './conformance/versions.ts';

const BEHAVIOURS: readonly Behaviour[] = [...RECORDS, ...TRANSPORT, ...VERSIONS, ...ACCESS, ...RETRIES];
const PATHS: readonly Place['path'][] = ['daemon', 'forwarded', 'borrowed'];
const PLACES = PATHS.flatMap((path) => [false, true].map((hasTls): Place => ({ path, hasTls })));

const reasonToSkip = ({ except }: Behaviour, entry: Entry, place: Place): string | false =>
  except?.(entry, place) ||
  (place.path === 'borrowed' && entry.neverBorrowed) ||
  (place.hasTls && noCertificates) ||
  (entry.credentials === 'local user' && RUN_AS.length > 0 && 'without a sandbox, no local user is trusted');

async function start(site: Site): Promise<void> {
  await site.start();
  if (site.place.path !== 'daemon') await untilGatewayServes(new Cell(site, ENTRIES));
}

describe('the call path', { concurrency: PLACES.length }, () => {
  for (const place of PLACES) {
    const where = `${place.path}, ${place.hasTls ? 'TLS' : 'plain'}`;
    describe(where, { concurrency: false }, () => {
      const site = new Site(place);
      let started: Promise<void> | undefined;
      after(() => site[Symbol.asyncDispose]());
      for (const behaviour of BEHAVIOURS) {
        const skipOf = (entry: Entry): string | false => reasonToSkip(behaviour, entry, place);
        const groups = Map.groupBy(
          ENTRIES,
          (entry) => skipOf(entry) || (behaviour.groupBy?.(entry) ?? entry),
        );
        for (const entries of groups.values()) {
          const cell = new Cell(site, entries);
          const names = entries.map(({ name }) => name).join(', ');
          test(`${where}: ${behaviour.name} (${names})`, { skip: skipOf(cell.entry) }, async () => {
            started ??= start(site);
            await started;
            await cell.inPlace(() => behaviour.check(cell));
          });
        }
      }
    });
  }
});
