/** The evaluated methods, in the order of the table. The evaluation appends the oracle. */

import { CurveFitPredictor } from './baselines/curve-fit.ts';
import { nearestNeighbour } from './baselines/nearest-neighbour.ts';
import {
  alwaysFull,
  bisection,
  equalShare,
  fromPredictor,
  interpolation,
  scaledKnee,
} from './baselines/simple.ts';
import { LEARNED } from './learned.ts';
import type { Method } from './method.ts';

export const METHODS: readonly Method[] = [
  LEARNED,
  fromPredictor(new CurveFitPredictor()),
  nearestNeighbour,
  interpolation,
  bisection,
  scaledKnee,
  alwaysFull,
  equalShare,
];
