/**
 * Nodes pull uploaded images over HTTP from a loopback address. Docker allows that by default, but from 29.10 on, any
 * `insecure-registries` list replaces the default, even an empty one. Pure.
 */
import { REGISTRY_PORT } from '../net/ports.ts';
import { inRanges } from './engine-numbers.ts';

type Config = Readonly<Record<string, unknown>>;

export const INSECURE_REGISTRIES = 'insecure-registries';
/** Docker's default, which engines before 29.10 add to every list. */
export const LOOPBACK_REGISTRIES: readonly unknown[] = ['127.0.0.0/8', '::1/128'];
/** With one of these entries, a list already admits the cluster's image store. */
const STORE_ENTRIES: readonly unknown[] = ['127.0.0.0/8', '127.0.0.1/32', '0.0.0.0/0', `127.0.0.1:${REGISTRY_PORT}`];

/** Whether this engine admits loopback registries whatever its list has. False for an unknown version. */
export const alwaysAdmitsLoopback = (version: string | null): boolean => inRanges(version ?? '', [['0', '29.10']]);

/** Adds Docker's default to a list that would exclude the image store. Otherwise returns `config` itself. */
export function withLoopbackRegistries(config: Config): Config {
  const list = config[INSECURE_REGISTRIES];
  if (!Array.isArray(list) || list.some((entry) => STORE_ENTRIES.includes(entry))) return config;
  return { ...config, [INSECURE_REGISTRIES]: [...new Set([...list, ...LOOPBACK_REGISTRIES])] };
}
