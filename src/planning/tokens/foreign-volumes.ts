/** The volumes that the agents will deny to a deploy token, as far as the token can tell in advance. Pure. */
import { allows, type Denial, type Grant, isInNamespace } from './grant.ts';

export interface VolumeUse {
  readonly name: string;
  /** The token sees data or a disk under this name, and no other stack owns that. */
  readonly isOwned: boolean;
  /** The release mounts the volume for the first time. */
  readonly isAdded: boolean;
  readonly wantsDisk: boolean;
}

/** The agents hide other stacks' volumes, so such a volume would look new, and its disk like a question of size. */
export function foreignVolumeDenials(grant: Grant, uses: readonly VolumeUse[]): Denial[] {
  return uses.flatMap(({ name, isOwned, isAdded, wantsDisk }): Denial[] => {
    if (isOwned || isInNamespace(grant, name)) return [];

    const what = `volume ${name} does not belong to the stack`;
    if (wantsDisk) return [{ what: `${what}, so it cannot get a disk` }];
    return isAdded && !allows(grant, `volume=${name}`) ? [{ what, permission: `volume=${name}` }] : [];
  });
}
