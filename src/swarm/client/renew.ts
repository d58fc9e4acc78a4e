/** New certificates over SSH, signed by the operator's CA. */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import { bootstrapAll } from './operations.ts';
import type { SwarmAccess } from './access.ts';

/**
 * Renews each machine's certificate, whatever is left of it; an agent that is not running is started with it. Outcomes
 * in the machines' order.
 */
export function renewCertificates(
  access: SwarmAccess,
  machines: readonly Machine[],
  report: Report,
): Promise<Outcome<Bootstrapped>[]> {
  return bootstrapAll(access, machines, { renew: true, only: ['certificate', 'start'] }, report);
}
