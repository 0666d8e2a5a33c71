/**
 * An index of all nodes' offers that finds the best offer for a run without a full scan. Domains on which a run costs
 * the same number of ways share a `Bucket`, ordered by free capacity. Updates are incremental.
 */

import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { isSharing, type WayPlacement } from '../../../cluster/state/allocated-ways.ts';
import type { WayDemand, WayRange } from '../demand.ts';
import { OfferCounts } from './offer-counts.ts';
import { Level, type Slot } from './offer-level.ts';
import {
  afterAllocation,
  afterRelease,
  type DomainOffer,
  fitsNow,
  geometryKey,
  geometryOf,
  minimumWays,
  poolCost,
  rangeOn,
  waysOn,
} from './offers.ts';

interface Bucket extends CacheGeometry, Pick<DomainOffer, 'minWays'> {
  /**
   * The number of offers in the bucket. An empty bucket is removed, so that cache ways are never chosen for a cache
   * geometry that no node has any more.
   */
  size: number;
  /** The offers as seen by a run that needs its own partition, indexed by free ways. */
  readonly own: Level[];
  /** The offers as seen by a run that joins the shared pool, indexed by the cache ways that are free after it joins. */
  readonly sharing: Level[];
}

/** One node's offers and their index slots, as parallel arrays. */
interface NodeOffers {
  readonly offers: DomainOffer[];
  readonly slots: { readonly own: Slot; readonly sharing: Slot; bucket: Bucket }[];
}

type IsOpen = (offer: DomainOffer) => boolean;
const ALL: IsOpen = () => true;
const NO_OFFERS: readonly DomainOffer[] = [];

export class Offers {
  readonly counts = new OfferCounts();
  readonly #byNode = new Map<NodeId, NodeOffers>();
  readonly #buckets = new Map<string, Bucket>();
  #size = 0;
  #withCapacity = 0;
  #hasUnequalWays = false;
  #all: readonly DomainOffer[] | null = null;

  constructor(offers: readonly DomainOffer[] = []) {
    for (const [node, own] of Map.groupBy(offers, (offer) => offer.node)) this.put(node, own);
  }

  get size(): number {
    return this.#size;
  }

  /** False if the cluster is too full for even the smallest run. */
  get hasCapacity(): boolean {
    return this.#withCapacity > 0;
  }

  /**
   * An upper bound on the ways that a run can request and still fit. Infinite if a whole domain is free, because any
   * run accepts a whole domain.
   */
  get mostWays(): number {
    // A run may fit with fewer free ways than it requests, by reclaiming ways or by using a cache with larger ways.
    if (this.counts.reclaimable > 0 || this.#hasUnequalWays) return Number.POSITIVE_INFINITY;
    let most = 0;
    for (const { own, ways } of this.#buckets.values()) {
      if (ways > 0 && (own[ways]?.mostCpus ?? 0) > 0) return Number.POSITIVE_INFINITY;
      for (let free = own.length - 1; free > most; free--) if ((own[free]?.mostCpus ?? 0) > 0) most = free;
    }
    return most;
  }

  get all(): readonly DomainOffer[] {
    this.#all ??= [...this.#byNode.values()].flatMap(({ offers }) => offers);
    return this.#all;
  }

  get nodeCount(): number {
    return this.#byNode.size;
  }

  nodes(): IterableIterator<NodeId> {
    return this.#byNode.keys();
  }

  on(node: NodeId): readonly DomainOffer[] {
    return this.#byNode.get(node)?.offers ?? NO_OFFERS;
  }

  /** Returns the offer of the domain that a placement from this index names. */
  at({ node, domain }: Pick<WayPlacement, 'node' | 'domain'>): DomainOffer {
    const offer = this.on(node).find((each) => each.domain === domain);
    if (offer === undefined) throw new Error(`node ${node} offers no LLC domain ${domain}`);
    return offer;
  }

  some(accepts: IsOpen): boolean {
    for (const { offers } of this.#byNode.values()) if (offers.some(accepts)) return true;
    return false;
  }

  /** Replaces a node's offers. */
  put(node: NodeId, offers: readonly DomainOffer[]): void {
    const nodeOffers = this.#byNode.get(node) ?? { offers: [], slots: [] };
    for (let at = 0; at < offers.length; at++) this.#set(nodeOffers, at, offers[at] as DomainOffer);
    while (nodeOffers.offers.length > offers.length) this.#drop(nodeOffers);
    if (offers.length > 0) this.#byNode.set(node, nodeOffers);
    else this.#byNode.delete(node);
  }

  /** Subtracts a placement from its offer, until `release` undoes it or `put` replaces the node's offers. */
  allocate(demand: WayDemand, placement: WayPlacement): void {
    this.#change(placement, (offer) => afterAllocation(offer, demand, placement.ways));
  }

  /** Adds a finished run's placement back to its offer. */
  release(demand: WayDemand, placement: WayPlacement): void {
    this.#change(placement, (offer) => afterRelease(offer, demand, placement.ways));
  }

  /**
   * Places a demand by best fit: on the domain left with the fewest free ways, with ties going to the most free CPUs.
   * If no domain has the wanted number of ways, a domain with at least the needed minimum grants all of its free ways.
   * @param isOpen whether the run may use a domain
   */
  place(demand: WayDemand, isOpen: IsOpen = ALL): WayPlacement | null {
    const best = this.#find(demand, 'wanted', isOpen);
    if (best !== null)
      return { node: best.node, domain: best.domain, ways: waysOn(best, rangeOn(best, demand).wanted) };
    const scarce = minimumWays(demand) < demand.ways ? this.#find(demand, 'least', isOpen) : null;
    return scarce && { node: scarce.node, domain: scarce.domain, ways: scarce.freeWays };
  }

  #find(demand: WayDemand, size: keyof WayRange, isOpen: IsOpen): DomainOffer | null {
    if (demand.pinnedTo === null) return this.#best(demand, size, isOpen);
    return this.#pinned(
      demand,
      (offer) => fitsNow(offer, demand, rangeOn(offer, demand)[size]) && isOpen(offer),
    );
  }

  /** Returns up to `count` domains per bucket that have free CPU time, ordered by most free ways. */
  withFreeCpu(demand: WayDemand, count: number, isOpen: IsOpen): DomainOffer[] {
    if (demand.pinnedTo) return [this.#pinned(demand, isOpen)].filter((offer) => offer !== null);
    const found: DomainOffer[] = [];
    for (const { own } of this.#buckets.values()) {
      const enough = found.length + count;
      const isLast: IsOpen = (offer) => isOpen(offer) && found.push(offer) === enough;
      for (let free = own.length - 1; free >= 0 && found.length < enough; free--)
        own[free]?.firstOf(isLast, 1);
    }
    return found;
  }

  /** The permitted domain where the run would fit soonest: the one that lacks the fewest ways. */
  nearest(demand: WayDemand, isEligible: IsOpen): DomainOffer | null {
    if (demand.pinnedTo) return this.#pinned(demand, isEligible);
    let nearest: DomainOffer | null = null;
    let missing = Number.POSITIVE_INFINITY;
    for (const bucket of this.#buckets.values()) {
      const cost = isSharing(demand) ? 1 : waysOn(bucket, rangeOn(bucket, demand).wanted);
      for (let free = bucket.own.length - 1; free >= 0 && cost - free < missing; free--) {
        const found = bucket.own[free]?.firstOf(isEligible);
        if (found === undefined) continue;
        nearest = found;
        missing = cost - free;
      }
    }
    return nearest;
  }

  /** Domains where the run could start now, most free ways first: up to `count` per bucket, and one per node. */
  mostFree(demand: WayDemand, count: number, isOpen: IsOpen): DomainOffer[] {
    const found = new Map<NodeId, DomainOffer>();
    for (const bucket of this.#buckets.values()) {
      const { least } = rangeOn(bucket, demand);
      const [levels, cost] = isSharing(demand) ? [bucket.sharing, 0] : [bucket.own, waysOn(bucket, least)];
      const enough = found.size + count;
      const isLast: IsOpen = (offer) =>
        !found.has(offer.node) &&
        fitsNow(offer, demand, least) &&
        isOpen(offer) &&
        found.set(offer.node, offer).size === enough;
      for (let free = levels.length - 1; free >= cost && found.size < enough; free--)
        levels[free]?.firstOf(isLast, 1);
    }
    return [...found.values()];
  }

  #pinned({ pinnedTo }: WayDemand, isOpen: IsOpen): DomainOffer | null {
    if (pinnedTo === null) return null;
    const offer = this.on(pinnedTo.node).find(({ domain }) => domain === pinnedTo.domain);
    return offer !== undefined && isOpen(offer) ? offer : null;
  }

  #best(demand: WayDemand, size: keyof WayRange, isOpen: IsOpen): DomainOffer | null {
    let best: DomainOffer | null = null;
    let least = Number.POSITIVE_INFINITY;
    const sharing = isSharing(demand);
    for (const bucket of this.#buckets.values()) {
      const ways = rangeOn(bucket, demand)[size];
      const fits: IsOpen = (offer) => fitsNow(offer, demand, ways) && isOpen(offer);
      const levels = sharing ? bucket.sharing : bucket.own;
      const cost = sharing ? 0 : waysOn(bucket, ways);
      for (let left = 0; left <= least && cost + left < levels.length; left++) {
        const level = levels[cost + left];
        if (level === undefined || level.mostCpus === 0) continue;
        const found = level.firstOf(fits, 1);
        if (found === undefined) continue;
        if (best !== null && left === least && found.freeCpus <= best.freeCpus) continue;
        best = found;
        least = left;
        break;
      }
    }
    return best;
  }

  #change({ node, domain }: WayPlacement, changed: (offer: DomainOffer) => DomainOffer): void {
    const nodeOffers = this.#byNode.get(node);
    const at = nodeOffers?.offers.findIndex((offer) => offer.domain === domain) ?? -1;
    const offer = nodeOffers?.offers[at];
    if (nodeOffers !== undefined && offer !== undefined) this.#set(nodeOffers, at, changed(offer));
  }

  #set({ offers, slots }: NodeOffers, at: number, offer: DomainOffer): void {
    const before = offers[at];
    offers[at] = offer;
    this.#all = null;
    this.#withCapacity += Number(hasCapacity(offer)) - Number(before !== undefined && hasCapacity(before));
    this.counts.add(offer, 1);
    if (before === undefined) this.#size += 1;
    else this.counts.add(before, -1);
    const slot = slots[at] ?? {
      own: { offer, level: null, place: -1 },
      sharing: { offer, level: null, place: -1 },
      bucket: this.#enterBucket(offer),
    };
    slots[at] = slot;
    if (!belongsOn(slot.bucket, offer)) {
      this.#leaveBucket(slot.bucket);
      slot.bucket = this.#enterBucket(offer);
    }
    const { bucket } = slot;
    const left = offer.freeWays - poolCost(offer.sharing, offer.minWays);
    move(slot.own, offer, levelOf(bucket.own, offer.freeWays));
    move(slot.sharing, offer, left < 0 ? null : levelOf(bucket.sharing, left));
  }

  /** Removes the node's last offer. */
  #drop({ offers, slots }: NodeOffers): void {
    const offer = offers.pop();
    const slot = slots.pop();
    if (offer === undefined || slot === undefined) return;
    this.#all = null;
    this.#withCapacity -= Number(hasCapacity(offer));
    this.#size -= 1;
    this.counts.add(offer, -1);
    this.#leaveBucket(slot.bucket);
    move(slot.own, offer, null);
    move(slot.sharing, offer, null);
  }

  #enterBucket(offer: DomainOffer): Bucket {
    const bucket = this.#buckets.get(bucketKey(offer)) ?? {
      ...geometryOf(offer),
      minWays: offer.minWays ?? 1,
      size: 0,
      own: [],
      sharing: [],
    };
    this.#hasUnequalWays ||= [...this.#buckets.values()].some(({ wayBytes }) => wayBytes !== offer.wayBytes);
    this.#buckets.set(bucketKey(offer), bucket);
    bucket.size += 1;
    return bucket;
  }

  #leaveBucket(bucket: Bucket): void {
    bucket.size -= 1;
    if (bucket.size === 0) this.#buckets.delete(bucketKey(bucket));
  }
}

const bucketKey = (of: Bucket | DomainOffer): string => `${geometryKey(of)} ${of.minWays ?? 1}`;

/** Whether an offer has the bucket's cache geometry. Comparing fields avoids building a key string on every change. */
const belongsOn = (
  bucket: Bucket,
  { ways, wayBytes, l2Bytes, inclusive, reservedWays, minWays = 1 }: DomainOffer,
): boolean =>
  bucket.ways === ways &&
  bucket.wayBytes === wayBytes &&
  bucket.l2Bytes === l2Bytes &&
  bucket.inclusive === inclusive &&
  bucket.reservedWays === reservedWays &&
  bucket.minWays === minWays;

const hasCapacity = ({ freeCpus }: DomainOffer): boolean => freeCpus > 0;

function levelOf(levels: Level[], free: number): Level {
  while (levels.length <= free) levels.push(new Level());
  return levels[free] as Level;
}

/** Gives the slot a new offer, and moves it to the matching position in `level`. */
function move(slot: Slot, offer: DomainOffer, level: Level | null): void {
  if (slot.level === level && slot.offer.freeCpus === offer.freeCpus) {
    slot.offer = offer;
    return;
  }
  slot.level?.remove(slot);
  slot.offer = offer;
  level?.add(slot);
}
