/** Prints the steps of a plan, before or after it runs. */
import { EXIT } from '../../errors.ts';
import type { ChangeResult } from '../../operations/nodes/change-nodes.ts';
import type { Preview } from '../../operations/preview.ts';
import type { Step } from '../../planning/steps/step.ts';
import { quorumText, stepResults } from '../../planning/steps/summary.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../output/document.ts';
import type { Columns } from '../output/table.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import type { Context } from '../command-context.ts';
import { showNetwork } from './network.ts';
import { showServices } from './services.ts';

/** Prints the planned network (except with `--json`) and steps. Returns the exit code. */
export function showPreview(ctx: Context, { steps, network, warnings, refused }: Preview): number {
  if (network !== undefined) {
    showNetwork(ctx.ui, network.plan, (driver) => network.firewalls.has(driver));
    ctx.ui.line('');
  }
  showSteps(ctx, steps, warnings);
  return refused === true ? EXIT.refused : EXIT.done;
}

/** `drain`, or `join (manager)`. */
const actionText = ({ do: action, as }: Step): string => (as === undefined ? action : `${action} (${as})`);

export const STEP_COLUMNS: Columns<Step> = {
  '#': { figure: (_step, at) => at + 1 },
  DO: actionText,
  ON: ({ on }) => compressNames(on),
  MANAGERS: ({ before }) => quorumText(before),
  WHY: ({ why }) => why,
};

/** Prints the steps, or as JSON `{ steps, warnings }`. */
function showSteps(ctx: Context, steps: readonly Step[], warnings: readonly string[] = []): void {
  ctx.ui.report({ steps, warnings }, (ui) => {
    for (const warning of warnings) ui.warn(warning);
    if (steps.length === 0) return ui.line('Nothing to do');
    ui.table(steps, STEP_COLUMNS);
    ui.text(`${counted(steps.length, 'step')}. Nothing was changed (--dry-run).`);
  });
}

/** Prints one line per completed step. The JSON form is `{ steps, warnings, done }`. */
export function showChanged(ctx: Context, changed: ChangeResult, services?: ServiceHealth | null): number {
  const { steps } = changed;
  ctx.ui.report({ ...changed, services }, (ui) => {
    if (steps.length === 0) ui.line('Nothing to do');
    for (const { on, result } of stepResults(steps)) ui.line(`${compressNames(on)}: ${result}`);
    showServices(ui, services ?? null);
  });
  return EXIT.done;
}
