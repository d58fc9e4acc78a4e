import type { BeltError } from '../errors.ts';

/** A driver, or one region of it, without a usable answer. `provision/outages.ts` decides which regions are. */
export interface Outage {
  readonly driver: string;
  /** Null if no region has answered. */
  readonly region: string | null;
  readonly error: BeltError;
}
