/** Removes credentials from messages. An argument in the wrong place is often repeated in an error. */
import { SECRET_KINDS } from './secret-kinds.ts';

const HIDDEN = '[redacted]';

/** Case is ignored because suggestions may have changed it. */
const CREDENTIALS = new RegExp(
  [...new Set(Object.values(SECRET_KINDS).flatMap(({ forms = [] }) => forms))].map(({ source }) => source).join('|'),
  'gi',
);

const VARIABLES = new RegExp(
  `^(${Object.values(SECRET_KINDS)
    .flatMap(({ variables = [] }) => variables)
    .join('|')})$`,
);

/** Shorter values are likely to occur in a message by chance. */
const SECRET_LENGTH_MIN = 12;
/** The same for a value that is known to be a credential. */
const NAMED_LENGTH_MIN = 4;

/** The values of the variables that hold credentials for belt or a cloud. */
export function secretsIn(env: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(env).flatMap(([name, value = '']) =>
    VARIABLES.test(name) && value.length >= SECRET_LENGTH_MIN ? [value] : [],
  );
}

/** Whether the values of a key (`token`, `azure.client_secret`) are secret. Such values appear in no message. */
export function isSecretKey(key: string): boolean {
  return /token|secret|password|passphrase|access_key|private_key|credential|(^|[._])(webhook|heartbeat)$/i.test(key);
}

/** The values of `keys`, and of any variable or option that looks secret. For programs that belt does not know. */
export function secretValues(values: Readonly<Record<string, unknown>>, keys: readonly string[] = []): string[] {
  const found = Object.entries(values).flatMap(([key, value]) => {
    const text = typeof value === 'string' ? value.trim() : '';
    const looksSecret = (isSecretKey(key) || /_key$/i.test(key)) && text.length >= SECRET_LENGTH_MIN;
    return looksSecret || (keys.includes(key) && text.length >= NAMED_LENGTH_MIN) ? [text] : [];
  });
  // One secret may contain another.
  return found.toSorted((a, b) => b.length - a.length);
}

/** All values of `env`, for a script that got only credentials. It may print a part of one, as of `NAME:SECRET`. */
export function everyValueOf(env: Readonly<Record<string, string | undefined>>): string[] {
  const values = secretValues(env, Object.keys(env));
  const parts = values.flatMap((value) => value.split(/[\s:;,']+/)).filter(({ length }) => length >= SECRET_LENGTH_MIN);
  return [...values, ...parts];
}

export function redact(text: string, secrets: readonly string[] = []): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, HIDDEN), text).replace(CREDENTIALS, HIDDEN);
}
