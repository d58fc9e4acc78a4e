/** The parts of a workspace that the check of generations requires. */
import type { ClusterTag } from '../../machines/machine.ts';
import type { Driver } from '../../provision/driver.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterState } from '../../state/state.ts';
import type { FactsPlace } from '../facts/place.ts';

export interface GenerationContext extends FactsPlace {
  readonly choice: FactsPlace['choice'] & { readonly grant?: object | undefined };
  cluster(): { readonly files: ClusterFiles; readonly state: Readonly<ClusterState>; readonly tag: ClusterTag };
  driver(name: string): Promise<Driver>;
}
