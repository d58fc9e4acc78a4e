/** Ends the dry run of an operation that runs hooks. */
import { checkHooks, hookedSteps } from '../workspace/hooks.ts';
import { DryRun, type Proposal } from '../workspace/propose.ts';
import type { WorkspaceView } from '../workspace/workspace.ts';
import type { ClusterPlan } from '../workspace/network/network-plan.ts';

export interface Preview extends Proposal {
  /** The resulting network. Absent if the operation changes no firewall rules. */
  readonly network?: ClusterPlan;
}

/** Throws {@link DryRun}, or the error of an invalid hook that the steps would run. */
export function endWithPreview(ws: WorkspaceView, preview: Preview): never {
  checkHooks(ws, hookedSteps(preview.steps));
  throw new DryRun(preview);
}
