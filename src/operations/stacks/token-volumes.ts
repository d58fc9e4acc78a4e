/** Refuses a token's release that uses another stack's volume, before its plan describes that volume. */
import { BeltError, cmd } from '../../errors.ts';
import { currentDisk } from '../../planning/disks/record.ts';
import { foreignVolumeDenials } from '../../planning/tokens/foreign-volumes.ts';
import type { Grant } from '../../planning/tokens/grant.ts';
import { describeDenials } from '../../planning/tokens/policy.ts';
import { itemOn, type VolumeView } from '../../planning/volumes/locate.ts';

/** `added` are the volumes that the release mounts for the first time. Throws `forbidden`. */
export function refuseForeignVolumes(
  grant: Grant,
  view: VolumeView,
  { added, disks }: { readonly added: readonly string[]; readonly disks: ReadonlyMap<string, number> },
): void {
  // The agents judge a volume that has no stack's label.
  const isOwned = (name: string): boolean =>
    [currentDisk(name, view), ...view.hosts.map((host) => itemOn(host, name))].some(
      (found) => found !== undefined && (found.stack === undefined || grant.stacks.includes(found.stack)),
    );
  const uses = [...new Set([...added, ...disks.keys()])]
    .filter((name) => !name.startsWith('/'))
    .map((name) => ({
      name,
      isOwned: isOwned(name),
      isAdded: added.includes(name),
      wantsDisk: disks.has(name),
    }));

  const denials = foreignVolumeDenials(grant, uses);
  if (denials.length > 0)
    throw new BeltError('forbidden', `The deploy token does not allow this: ${describeDenials(denials)}`, {
      hint: cmd`belt stack token --help`,
    });
}
