/** Machines that are only network namespaces, for packet tests that do not need systemd. */
import type { Hosting } from './lab.ts';
import { make, named, type Namespace, remove, take } from './namespaces.ts';

export const BARE: Hosting = {
  async make(machine: string): Promise<Namespace> {
    await take(make(`host-${machine}`));
    return named(`host-${machine}`);
  },
  start: (machine) => BARE.make(machine, machine, { user: 'root', logins: [], hostKey: null }),
  stop: (machine) => take([remove(`host-${machine}`)]),
  remove: (machine) => take([remove(`host-${machine}`)]),
};
