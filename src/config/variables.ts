/** The environment's names for keys of the configuration, and those that belt does not read. */
import { closest } from '../input/closest.ts';
import { TOP_LEVEL, type DriverBlock } from './top-level-keys.ts';

/** Keys of the book of 2016 that have another name now. */
const FORMER_KEYS: Readonly<Record<string, string>> = { access_token: 'token' };

/** The name that a key has now, with or without its block. */
export function currentName(key: string): string {
  const [last = '', ...block] = key.split('.').reverse();
  return [...block.reverse(), FORMER_KEYS[last] ?? last].join('.');
}

/** The variable that gives a key beside those its users have already: `BELT_REGION`, `BELT_EC2_REGION`. */
export function variableName(key: string, block?: string): string {
  return `BELT_${block === undefined ? '' : `${block}_`}${key}`.toUpperCase().replaceAll('-', '_');
}

/** Variables of belt's that are no keys of the configuration. */
const OTHER_VARIABLES: readonly string[] = [
  'BELT_ADDRESS_ECHO',
  'BELT_BACKUP_ACCESS_KEY_ID',
  'BELT_BACKUP_ENDPOINT',
  'BELT_BACKUP_INSTANCE_ROLE',
  'BELT_BACKUP_REGION',
  'BELT_BACKUP_SECRET_ACCESS_KEY',
  'BELT_BACKUP_SESSION_TOKEN',
  'BELT_CA_PASSPHRASE',
  'BELT_CLUSTER',
  'BELT_CONTROLLER',
  'BELT_DEBUG',
  'BELT_HOOK',
  'BELT_HOST',
  'BELT_NO_CLOUD',
  'BELT_NOTIFY_HEARTBEAT',
  'BELT_NOTIFY_WEBHOOK',
  'BELT_OPERATOR',
  'BELT_RANGE',
  'BELT_RESULT',
  'BELT_STACK',
  'BELT_TOKEN',
  'BELT_UPDATE_NOTICE',
];

/** `BELT_…` variables that mean nothing to belt, each with the one that may have been meant. */
export function unknownVariables(
  env: Readonly<Record<string, string | undefined>>,
  drivers: readonly DriverBlock[],
): string[] {
  const known = [
    ...OTHER_VARIABLES,
    ...Object.keys(TOP_LEVEL).map((key) => variableName(key)),
    ...drivers.flatMap(({ name, schema }) => Object.keys(schema.entries).map((key) => variableName(key, name))),
  ];
  return Object.keys(env)
    .filter((name) => /^BELT_[A-Z]/.test(name) && !/^BELT_(TEST|E2E|CRASH|PROPERTY|ENGINE|LAB|FINDS)_?/.test(name))
    .filter((name) => !known.includes(name))
    .sort()
    .map((name) => {
      const near = closest(name, known);
      return near === null ? name : `${name} (did you mean ${near}?)`;
    });
}
