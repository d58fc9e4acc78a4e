/** Removes credentials from messages. An argument in the wrong place is often repeated in an error. */
const HIDDEN = '[redacted]';

/** Case is ignored because suggestions may have changed it. */
const CREDENTIALS = new RegExp(
  [
    /AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]{8,}/,
    /(?:SWMTKN|BELT)-\d-[0-9a-z]{20,}-[\w-]*/,
    /belt1_[\w-]{20,}/,
    /SWMKEY-1-[\w+/=]{8,}/,
    /do[opr]_v1_[0-9a-f]{8,}/,
    /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/,
    /(?<=:\/\/[^\s/:@]{1,200}:)[^\s/@]+(?=@)/,
    // A hint may repeat the arguments of `belt controller install`.
    /(?<=(?:--env '|'--env=)\w{1,200}=)[^']+|(?<=--env[ =]\w{1,200}=)[^\s']+/,
    /(?<=--hook[ =]'?)https?:\/\/[^\s']+/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gi',
);

/** Shorter values are likely to occur in a message by chance. */
const SECRET_LENGTH_MIN = 12;
/** The same for a value that is known to be a credential. */
const NAMED_LENGTH_MIN = 4;

/** The values of the variables that hold credentials for belt or a cloud. */
export function secretsIn(env: Readonly<Record<string, string | undefined>>): string[] {
  const pattern =
    /^(BELT|AWS|AZURE|OS|DIGITALOCEAN|HCLOUD)_(.*_)?(TOKEN|SECRET|PASSWORD|PASSPHRASE|SECRET_ACCESS_KEY|WEBHOOK|HEARTBEAT)$/;
  return Object.entries(env).flatMap(([name, value = '']) =>
    pattern.test(name) && value.length >= SECRET_LENGTH_MIN ? [value] : [],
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

export function redact(text: string, secrets: readonly string[] = []): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, HIDDEN), text).replace(CREDENTIALS, HIDDEN);
}
