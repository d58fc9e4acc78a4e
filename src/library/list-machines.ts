/** `belt ls`. */
import type { Machine } from '../machines/machine.ts';
import { listFleet } from '../workspace/machines.ts';
import { libraryFunction } from './call.ts';
import type { Workplace } from './workplace.ts';

/** Lists the cluster's machines, as currently reported by the clouds. */
export const listMachines: (place: Workplace) => Promise<readonly Machine[]> = libraryFunction(
  'ls',
  [],
  async (ws) => (await listFleet(ws)).machines,
);
