/** Existing hosts have no size to choose, so a cluster file with `driver: generic` may omit it. Pure. */
import { isMap } from 'yaml';

import { readYaml } from '../input/yaml.ts';
import { HOSTS_DRIVER } from '../planning/groups/providers.ts';
import type { ConfigFile } from './config-file.ts';

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** A group that names its own driver, directly or in a region, does not use the top-level one. */
function withAnySize(group: unknown): unknown {
  if (!isRecord(group) || 'size' in group || 'driver' in group) return group;
  return String(group['regions']).includes(':') ? group : { ...group, size: 'any' };
}

/** Returns the `withDefaults` of a cluster file. */
export function hostSizeDefaults({ content }: ConfigFile): NonNullable<ConfigFile['withDefaults']> {
  const root = content.includes(HOSTS_DRIVER) ? readYaml(content).root : null;
  const usesHosts = isMap(root) && root.get('driver') === HOSTS_DRIVER;
  return (key, value) => {
    if (!usesHosts || key !== 'groups' || !isRecord(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([name, group]) => [name, withAnySize(group)]));
  };
}
