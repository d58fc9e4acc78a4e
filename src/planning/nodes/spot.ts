/** The node labels of spot machines, which the cloud can delete at any time together with their disks. */
import { METADATA_ORIGIN } from '../../net/addresses.ts';
import { type DriverSettings, isEmulator } from '../../net/emulator.ts';

/** Has the value `true` on the node of a spot machine. */
export const SPOT_LABEL = 'belt.spot';

/** Holds the time, in ISO 8601 format, at which the machine received its eviction notice. */
export const EVICTED_LABEL = 'belt.evicted';

/** Whether the label describes one machine, so that no replacement may inherit it. */
export const isSpotLabel = (key: string): boolean => key === SPOT_LABEL || key === EVICTED_LABEL;

/** Where a spot machine asks for its eviction notice. An emulator's machines have no metadata service. */
export function metadataOrigin(settings: DriverSettings | undefined): string | null {
  return isEmulator(settings) ? null : METADATA_ORIGIN;
}
