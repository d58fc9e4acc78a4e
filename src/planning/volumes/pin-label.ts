/** The node labels that keep a service with its volume. They describe one disk, so a successor never gets them. Pure. */
import { isSpotLabel } from '../nodes/spot.ts';

const PREFIX = 'belt.volume.';

/** A path as part of a label or volume name. The checksum (FNV-1a) keeps `/a/b` and `/a_b` apart. */
export function pathName(path: string): string {
  let sum = 0x811c9dc5;
  for (const character of path) sum = Math.imul(sum ^ (character.codePointAt(0) ?? 0), 0x01000193);
  return `${path.replaceAll(/[^\w-]/g, '_').slice(-30)}-${(sum >>> 0).toString(36)}`;
}

/** The label of the node that holds a volume, or the host path of a bind mount. */
export const pinLabel = (volume: string): string =>
  PREFIX + (volume.startsWith('/') ? pathName(volume) : volume.slice(-100));

export const isPinLabel = (key: string): boolean => key.startsWith(PREFIX);

/** An operator can name a bind mount by its path, as in `belt.volume./srv/files`. Other keys are unchanged. */
export const resolvePinLabel = (key: string): string =>
  key.startsWith(`${PREFIX}/`) ? pinLabel(key.slice(PREFIX.length).replace(/(?<=.)\/$/, '')) : key;

/** The labels that another machine can inherit. Pins and spot labels describe one machine. */
export function withoutPins(labels: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !isPinLabel(key) && !isSpotLabel(key)));
}

/** The placement constraint that keeps a service on the node that holds `volume`. */
export const pinConstraint = (volume: string): string => `node.labels.${pinLabel(volume)}==true`;

/** Whether a constraint names one node. */
export const namesNode = (constraint: string): boolean => /^\s*node\.(id|hostname)\s*==/i.test(constraint);

export const isPin = (constraint: string): boolean => constraint.trimStart().startsWith(`node.labels.${PREFIX}`);

export const requiresPin = ({ constraints }: { readonly constraints: readonly string[] }, volume: string): boolean =>
  constraints.some((constraint) => constraint.replaceAll(' ', '') === pinConstraint(volume));
