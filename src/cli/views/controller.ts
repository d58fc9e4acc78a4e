/** The status of the controller on the managers. */
import { compressNames } from '../../range/compress.ts';
import { spanOf } from '../../range/counted.ts';
import type { ControllerStatus } from '../../swarm/controller/status.ts';

/** `Controller: active on mg0, last check 12 s ago, standby on mg[1:2]`. */
export function controllerLine({ active, standby, checkedAt, heals }: ControllerStatus, now: number): string {
  const checked =
    checkedAt === null ? 'no check yet' : `last check ${spanOf(Math.max(0, now - Date.parse(checkedAt)))} ago`;
  const others =
    standby.length === 0 ? '' : `, ${active === null ? 'installed' : 'standby'} on ${compressNames(standby)}`;
  return `Controller: ${active === null ? 'not active' : `active on ${active}`}, ${checked}${others}${heals ? '' : ' (healing is off)'}`;
}
