/** Maps configuration keys to environment variables, and detects unknown variables. */
import { closest } from '../input/closest.ts';
import { TOP_LEVEL, type DriverBlock } from './top-level-keys.ts';

/** Keys that have been renamed since the original belt (2016). */
const FORMER_KEYS: Readonly<Record<string, string>> = { access_token: 'token' };

/** Returns the current name of a key, which may include its block. */
export function currentName(key: string): string {
  const [last = '', ...block] = key.split('.').reverse();
  return [...block.reverse(), FORMER_KEYS[last] ?? last].join('.');
}

/** Returns belt's variable for a key, such as `BELT_REGION` or `BELT_EC2_REGION`. A cloud's usual ones also apply. */
export function variableName(key: string, block?: string): string {
  return `BELT_${block === undefined ? '' : `${block}_`}${key}`.toUpperCase().replaceAll('-', '_');
}

/** belt's variables that are not configuration keys. */
const OTHER_VARIABLES: readonly string[] = [
  'BELT_ADDRESS_ECHO',
  ...[
    'BELT_DNS_TOKEN',
    'BELT_DNS_ENDPOINT',
    'BELT_DNS_ACCESS_KEY_ID',
    'BELT_DNS_SECRET_ACCESS_KEY',
    'BELT_DNS_SESSION_TOKEN',
  ],
  'BELT_BACKUP_ACCESS_KEY_ID',
  'BELT_BACKUP_CA_BUNDLE',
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
  'BELT_IDENTITY',
  'BELT_NO_CLOUD',
  'BELT_NOTIFY_HEARTBEAT',
  'BELT_NOTIFY_WEBHOOK',
  'BELT_OPERATOR',
  'BELT_PAGER',
  'BELT_RANGE',
  'BELT_RESULT',
  'BELT_STACK',
  'BELT_TOKEN',
  'BELT_UPDATE_NOTICE',
];

/** Lists unknown `BELT_…` variables, each with a suggestion if there is a close match. */
export function unknownVariables(
  env: Readonly<Record<string, string | undefined>>,
  drivers: readonly DriverBlock[],
): string[] {
  const candidates = Object.keys(env)
    .filter((name) => /^BELT_[A-Z]/.test(name) && !/^BELT_(TEST|E2E|CRASH|PROPERTY|ENGINE|LAB|FINDS)_?/.test(name))
    .filter((name) => !OTHER_VARIABLES.includes(name));
  if (candidates.length === 0) return [];

  const known = [
    ...OTHER_VARIABLES,
    ...Object.keys(TOP_LEVEL).map((key) => variableName(key)),
    ...drivers.flatMap(({ name, schema }) => Object.keys(schema.entries).map((key) => variableName(key, name))),
  ];
  return candidates
    .filter((name) => !known.includes(name))
    .sort()
    .map((name) => {
      const suggestion = closest(name, known);
      return suggestion === null ? name : `${name} (did you mean ${suggestion}?)`;
    });
}
