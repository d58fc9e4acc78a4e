/** The default image of an existing cluster, so that its new machines get the system that its others have. */
import type { Machine } from '../../src/machines/machine.ts';

/** The tag of an instance or snapshot that has the user of its image. */
export const LOGIN_TAG = 'belt.ssh-user';
/** The tag of an instance whose order named its image. */
export const OWN_IMAGE_TAG = 'belt.own-image';
/** The user of an instance without that tag. Versions that wrote none started Ubuntu by default. */
export const FORMER_USER = 'ubuntu';

interface Recorded {
  readonly machines: Readonly<Record<string, Pick<Machine, 'driver' | 'createdAt' | 'tags'>>>;
}

/** An undefined image stands for Ubuntu, and keeps the cluster's prepared images valid. */
export function keptDefaults({ machines }: Recorded): { image?: undefined } {
  const [oldest] = Object.values(machines)
    .filter(({ driver }) => driver === 'ec2')
    .toSorted((a, b) => (a.createdAt ?? '').localeCompare(b.createdAt ?? ''));
  const isUbuntu = oldest !== undefined && (oldest.tags[LOGIN_TAG] ?? FORMER_USER) === FORMER_USER;
  return isUbuntu ? { image: undefined } : {};
}
