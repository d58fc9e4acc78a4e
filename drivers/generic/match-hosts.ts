/** Matches hosts to orders, and builds the error when none matches. Pure. */
import { BeltError, cmd, type HintInput } from '../../src/errors.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import type { CreateOrder, PowerAction } from '../../src/provision/driver.ts';
import type { HostOptions } from './options.ts';

/** The region of hosts that specify none, and of orders that accept any. */
export const ANYWHERE = 'generic';

export const regionOf = (host: HostOptions): string => host.region ?? ANYWHERE;

/** Whether the host is in the requested location and at least the requested size. */
export function fits(host: HostOptions, order: CreateOrder, requested: OrderedMachine): boolean {
  const minMemoryMb = order.memoryMb ?? Number(/^(\d+)mb$/.exec(order.type)?.[1] ?? 0);
  return (requested.region === ANYWHERE || requested.region === regionOf(host)) && (host.memory_mb ?? 0) >= minMemoryMb;
}

/** `skipped` lists the skipped hosts, each with the reason. */
export function noFreeHostError(machine: string, skipped: readonly string[]): BeltError {
  const more = skipped.length > 3 ? ` and ${skipped.length - 3} more` : '';
  const others = skipped.length === 0 ? '' : `; ${skipped.slice(0, 3).join(', ')}${more}`;
  return new BeltError('driver_capacity', `No free host matches the request${others}`, {
    machine,
    hint: `${skipped.length === 0 ? 'Add' : 'Fix these hosts, or add'} more hosts to generic.hosts.`,
  });
}

/** Explains how to perform a power action manually when belt cannot. */
export function manualPowerHint(action: PowerAction, name: string | undefined): HintInput {
  if (name === undefined || (action !== 'stop' && action !== 'reboot'))
    return "Use the host's power switch or console.";
  return cmd`belt ssh ${name} sudo ${action === 'stop' ? 'poweroff' : 'reboot'}`;
}
