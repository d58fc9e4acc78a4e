/** Tracks the keys of daemon.json that came from `engine_config`, so that a removed key can be taken back. Pure. */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';

import { LOG_ROTATION } from '../machines/log-rotation.ts';
import { INSECURE_REGISTRIES, LOOPBACK_REGISTRIES } from './loopback-registries.ts';

type Config = Readonly<Record<string, unknown>>;

/** By key: the host's own former value or null, and a digest of the value that belt wrote. */
const ManagedKeys = v.record(v.string(), v.object({ before: v.unknown(), written: v.string() }));
type ManagedKeys = v.InferOutput<typeof ManagedKeys>;

/** A reload ignores a key that is absent from the file, so these keys are set to their defaults instead. */
const RELOADED_DEFAULTS: Config = {
  debug: false,
  labels: [],
  'live-restore': false,
  'max-concurrent-downloads': 3,
  [INSECURE_REGISTRIES]: LOOPBACK_REGISTRIES,
  'registry-mirrors': [],
};

const digestOf = (value: unknown): string => hash('sha256', JSON.stringify(value ?? null)).slice(0, 16);

/** The digest covers the value in `engine_config`, without the loopback registries that belt adds to it. */
function isUnedited(key: string, value: unknown, written: string): boolean {
  if (written === digestOf(value)) return true;
  if (key !== INSECURE_REGISTRIES || !Array.isArray(value)) return false;
  return written === digestOf(value.filter((entry) => !LOOPBACK_REGISTRIES.includes(entry)));
}

function parse(record: Config | undefined): ManagedKeys {
  const { success, output } = v.safeParse(ManagedKeys, record);
  return success ? output : {};
}

/** Returns `current` without belt's values of the keys that have left `wanted`. A value that was edited since stays. */
export function withoutRemovedKeys(current: Config, record: Config | undefined, wanted: Config): Config {
  const removed = Object.entries(parse(record)).filter(
    ([key, { written }]) => !Object.hasOwn(wanted, key) && isUnedited(key, current[key], written),
  );

  const config = { ...current };
  for (const [key, { before }] of removed) {
    // Swarm mode does not work with live-restore, whatever the host had before.
    const value = (key === 'live-restore' ? null : before) ?? RELOADED_DEFAULTS[key];
    if (value === undefined) delete config[key];
    else config[key] = value;
  }

  const changesLogs = removed.some(([key]) => key === 'log-opts' || key === 'log-driver');
  if (changesLogs && isDeepStrictEqual(config['log-opts'] ?? {}, {})) config['log-opts'] = LOG_ROTATION;
  return config;
}

/** The record after `wanted` is merged into `current`. A value that the host already had stays the host's own. */
export function recordManagedKeys(current: Config, record: Config | undefined, wanted: Config): Config {
  const known = parse(record);
  const entries = Object.entries(wanted).flatMap(([key, value]) => {
    const entry = known[key];
    if (entry === undefined && isDeepStrictEqual(current[key], value)) return [];

    const before = entry === undefined ? current[key] : entry.before;
    return [[key, { before: before ?? null, written: digestOf(value) }]];
  });
  return Object.fromEntries(entries);
}
