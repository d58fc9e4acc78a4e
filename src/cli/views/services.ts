/** Prints the health of services. */
import type { Ui } from '../output/ui.ts';
import { type ServiceHealth, serviceLines } from '../../planning/tasks/service-health.ts';

/** Prints nothing for a cluster without engines. */
export function showServices(ui: Ui, health: ServiceHealth | null): void {
  for (const line of health === null ? [] : serviceLines(health)) ui.line(ui.suggest(line));
}
