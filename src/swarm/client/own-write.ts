/** Decides whether a Swarm object has the content that a request has sent. Pure. */
import { isDeepStrictEqual } from 'node:util';

/** The values that Docker fills in for a field that a request leaves out. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  Condition: 'any',
  FailureAction: 'pause',
  Isolation: 'default',
  MaxConcurrent: 1,
  Mode: 'vip',
  Order: 'stop-first',
  Protocol: 'tcp',
  PublishMode: 'ingress',
  Replicas: 1,
  Runtime: 'container',
  TotalCompletions: 1,
};

/** The user chooses the keys of these, so an empty value is a value. */
const MAPS: readonly string[] = ['Labels', 'Options', 'Sysctls', 'DriverOpts'];

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;

/** Go's JSON omits these. */
function isEmpty(value: unknown): boolean {
  return isObject(value) ? Object.values(value).every(isEmpty) : !value;
}

function isSameField(key: string, sent: unknown, stored: unknown): boolean {
  if (MAPS.includes(key)) return isDeepStrictEqual({ ...(sent as object) }, { ...(stored as object) });
  if (isObject(sent) || isObject(stored)) return isSameSpec(sent ?? {}, stored ?? {});
  // Zero replicas are not the default of one.
  if (key === 'Replicas') return (sent ?? 1) === (stored ?? 1);
  return isEmpty(sent) ? isEmpty(stored) || stored === DEFAULTS[key] : sent === stored;
}

/**
 * Whether `stored` is what Docker makes of `sent`. A field that only `stored` has counts as a difference, because an
 * update may consist of its removal.
 */
export function isSameSpec(sent: unknown, stored: unknown): boolean {
  if (!isObject(sent) || !isObject(stored)) return false;

  const keys = new Set([...Object.keys(sent), ...Object.keys(stored)]);
  return [...keys].every((key) => isSameField(key, sent[key], stored[key]));
}

/** Whether `stored` has every value of `sent`. Docker adds addresses and options to a new network. */
export function hasAllOf(sent: unknown, stored: unknown): boolean {
  if (!isObject(sent)) return isEmpty(sent) || sent === stored;
  return Object.entries(sent).every(([key, value]) => hasAllOf(value, isObject(stored) ? stored[key] : undefined));
}
