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
import { RETRIES } from './conformance/retries.ts';
import { type Place, Site } from './conformance/site.ts';
import { TRANSPORT } from './conformance/transport.ts';
import { VERSIONS } from './conformance/versions.ts';

const BEHAVIOURS: readonly Behaviour[] = [...RECORDS, ...TRANSPORT, ...VERSIONS, ...ACCESS, ...RETRIES];
const PLACES = Object.entries({
  daemon: { gateways: 0, slots: 'any' },
  granted: { gateways: 1, slots: 'granted' },
  borrowed: { gateways: 1, slots: 'borrowed' },
} as const).flatMap(([name, place]) =>
  [false, true].map((hasTls) => ({ ...place, hasTls, where: `${name}, ${hasTls ? 'TLS' : 'plain'}` })),
);

const reasonToSkip = ({ except }: Behaviour, entry: Entry, place: Place): string | false =>
  except?.(entry, place) ||
  (place.hasTls && noCertificates) ||
  (entry.credentials === 'local user' && RUN_AS.length > 0 && 'without a sandbox, no local user is trusted');

describe('the call path', { concurrency: PLACES.length }, () => {
  for (const place of PLACES) {
    const { where } = place;
    describe(where, { concurrency: false }, () => {
      const site = new Site(place);
      let started: Promise<unknown> | undefined;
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
            started ??= site.start();
            await started;
            await cell.inPlace(() => behaviour.check(cell));
          });
        }
      }
    });
  }
});
