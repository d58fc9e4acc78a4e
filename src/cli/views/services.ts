/** Prints the health of services. */
import type { Ui } from '../output/ui.ts';
import { type ServiceHealth, serviceLines } from '../../planning/tasks/service-health.ts';

/** Prints nothing for a cluster without engines. */
export function showServices(ui: Ui, health: ServiceHealth | null): void {
  for (const line of health === null ? [] : serviceLines(health)) ui.line(ui.suggest(line));
}

/** For the end of an operation. Docker's error does not say that a service waits for a restore, but status does. */
export function showServicesAfterChange(ui: Ui, health: ServiceHealth | null): void {
  showServices(ui, health);
  if (health?.unhealthy.length) ui.note('For the cause, and any data to restore, run: belt swarm status');
}
