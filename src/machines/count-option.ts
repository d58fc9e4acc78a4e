/** The schema of a driver option that is an integer from `min` to `max`. */
import * as v from 'valibot';

export const count = (min: number, max: number) => {
  const bounds = `must be ${min} to ${max}`;
  return v.pipe(v.number(), v.integer(), v.minValue(min, bounds), v.maxValue(max, bounds));
};
