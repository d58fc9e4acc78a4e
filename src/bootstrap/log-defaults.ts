/** The log rotation of engines that belt installs. Pure. */
import { isDeepStrictEqual } from 'node:util';

import type { HostFacts } from './host-facts.ts';
import { LOG_ROTATION } from '../machines/log-rotation.ts';

type Config = Readonly<Record<string, unknown>>;

/** The keys to set in daemon.json, unless `engine_config` (`wanted`) has them. `has` is the host's current file. */
export function logDefaults(
  { engine, family, release }: HostFacts,
  has: Config,
  wanted: Config,
  { mayRestart = false } = {},
): Config {
  const driver = wanted['log-driver'] ?? has['log-driver'] ?? 'json-file';
  // dockerd does not start with options that its log driver does not know.
  if (driver !== 'json-file' && driver !== 'local')
    return isDeepStrictEqual(has['log-opts'], LOG_ROTATION) ? { 'log-opts': {} } : {};
  // Fedora's package selected journald with a flag until release 41.
  const mayUseJournal = family[0] === 'fedora' && (release ?? 0) < 41;
  const isNew =
    engine.isUnused || (mayRestart && engine.isEmpty) || (engine.program === null && engine.running.length === 0);
  return isNew && !mayUseJournal && driver === 'json-file' && has['log-opts'] === undefined
    ? { 'log-opts': LOG_ROTATION }
    : {};
}
