/** Summarizes the rounds of a comparison. */
export const median = (numbers: readonly number[]): number =>
  numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0;

/** For example, `1.07 times the playbook (0.92, 1.07, 1.10)`. */
export const describeRatios = (ratios: readonly number[], peer: string): string =>
  `${median(ratios).toFixed(2)} times ${peer} (${ratios.map((one) => one.toFixed(2)).join(', ')})`;
