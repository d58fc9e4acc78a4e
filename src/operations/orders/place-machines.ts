/** Assigns the machines of a `create` to regions. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { type FittingCreate, fittedRequest } from '../../planning/topology/fitting-create.ts';
import type { Topology } from '../../planning/topology/parse.ts';
import { dealOut } from '../../planning/topology/placement.ts';
import { compressNames } from '../../range/compress.ts';

interface Placement extends FittingCreate {
  readonly driver: string;
  readonly topology: Topology | null;
  /** The ranges and all arguments, as they were typed. */
  readonly ranges: readonly string[];
  readonly typed: readonly string[];
}

/** Returns the region of each name. Throws `topology`, with the command that fits the topology if there is one. */
export function placeMachines(placement: Placement): string[] {
  const { names, regions, driver, topology, ranges, typed } = placement;
  try {
    return dealOut(names.length, regions, topology);
  } catch (error) {
    if (!isBeltError(error, 'topology') || topology === null || !typed.includes('create')) throw error;
    const fitted = fittedRequest(topology, driver, placement);
    if (fitted === null) throw error;

    const isRegion = (word: string, at: number): boolean => /^--region(=|$)/.test(word) || typed[at - 1] === '--region';
    const kept = typed.filter((word, at) => !isRegion(word, at) && !ranges.includes(word));
    const command = cmd`belt ${kept} ${compressNames(fitted.names)} --region ${fitted.regions.join()}`;
    throw new BeltError('topology', error.message, {
      cause: error,
      hint: { commands: [command], text: error.hint?.text, verbatim: true },
    });
  }
}
