/** The parts of a workspace that the check of generations requires. */
import type { ClusterTag } from '../../machines/machine.ts';
import type { Driver } from '../../provision/driver.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterState } from '../../state/state.ts';
import type { FactsPlace } from '../facts/place.ts';

/** The checks that require the managers or the backup destination. `operations/run/with-kinds.ts` supplies them. */
export interface MarkChecks {
  /** Learns the generation from this cluster's managers, if they answer. */
  learn(ws: GenerationContext): Promise<unknown>;
  /** Throws `refused` if a recovery has taken over the backup destination. */
  requireOwner(ws: GenerationContext): Promise<void>;
}

export interface GenerationContext extends FactsPlace {
  readonly ports: FactsPlace['ports'] & { readonly marks?: MarkChecks };
  readonly choice: FactsPlace['choice'] & { readonly grant?: object | undefined };
  cluster(): { readonly files: ClusterFiles; readonly state: Readonly<ClusterState>; readonly tag: ClusterTag };
  driver(name: string): Promise<Driver>;
}
