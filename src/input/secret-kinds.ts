/**
 * Every kind of secret that belt creates or reads. This table drives the redaction of messages, the ignore files and
 * the check of images. test/input/secret-kinds.test.ts fails for a variable, file or key that is missing from it.
 */
export interface SecretKind {
  /** What its values look like in a message. */
  readonly forms?: readonly RegExp[];
  /** The environment variables that hold it, as the sources of regular expressions. */
  readonly variables?: readonly string[];
  /** Its files in a cluster's folder. Rotations and interrupted writes add suffixes to these names. */
  readonly files?: RegExp;
  /** The key of the cluster file that names a file with it, which is usually in the project. */
  readonly setting?: readonly [section: string, key: string];
  /** It is stored outside the cluster's folder, and a service may require it. Only images must not contain it. */
  readonly isPortable?: true;
}

const PEM_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/;
const AGE_KEY = /AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]{8,}/;

/** The kinds that belt recognizes in files. A portable one is recognized once `rememberSecret()` has seen it. */
const KEY_KINDS = {
  ca: { forms: [PEM_KEY], files: /^(ca|store)\.key(\.|$)/, variables: ['BELT_CA_PASSPHRASE'] },
  ssh: { forms: [PEM_KEY], files: /^ssh_key(?!.*\.pub)(\.|$)/ },
  operator: { forms: [PEM_KEY], files: /^(operator\.key(\.|$)|key\.pem$)/ },
  backup: { forms: [AGE_KEY], files: /^backup\.key(\.|$)/, variables: ['BELT_IDENTITY'] },
  settings: { files: /^(config\.yml|state\.json)$/ },
  site: { forms: [PEM_KEY], setting: ['proxy', 'key'], isPortable: true },
  logs: { forms: [AGE_KEY], isPortable: true },
  token: { forms: [/belt1_[\w-]{20,}/], variables: ['BELT_TOKEN'], isPortable: true },
  invitation: {
    forms: [/(?<=BELT_INVITATION=)\w{8,}/, /(?<=--revoke[ =])[0-9a-f]{48}/],
    variables: ['BELT_INVITATION'],
    isPortable: true,
  },
} as const satisfies Readonly<Record<string, SecretKind>>;

export type KeyKind = keyof typeof KEY_KINDS;

export const isKeyKind = (name: string): name is KeyKind => Object.hasOwn(KEY_KINDS, name);

export const keyKinds = (): [KeyKind, SecretKind][] => Object.entries(KEY_KINDS) as [KeyKind, SecretKind][];

export const isPortable = (kind: KeyKind): boolean => 'isPortable' in KEY_KINDS[kind];

/** The other kinds are stored in the configuration files, which are private as a whole, or in no file. */
export const SECRET_KINDS: Readonly<Record<string, SecretKind>> = {
  ...KEY_KINDS,
  'join token': { forms: [/(?:SWMTKN|BELT)-\d-[0-9a-z]{20,}-[\w-]*/] },
  'unlock key': { forms: [/SWMKEY-1-[\w+/=]{8,}/] },
  'cloud or store credential': {
    forms: [/do[opr]_v1_[0-9a-f]{8,}/],
    variables: [
      '(BELT|AWS|AZURE|OS|DIGITALOCEAN|HCLOUD)_(.*_)?(TOKEN|SECRET|PASSWORD|PASSPHRASE|SECRET_ACCESS_KEY)',
      '(CLOUDFLARE|CF)_API_TOKEN',
    ],
  },
  'transfer key': { variables: ['BELT_TUNNEL_KEY', 'RESTIC_PASSWORD'] },
  webhook: { forms: [/(?<=--hook[ =]'?)https?:\/\/[^\s']+/], variables: ['BELT_(.*_)?(WEBHOOK|HEARTBEAT)'] },
  // The user may be empty, and the password may contain an @.
  'password in a URL': { forms: [/(?<=:\/\/[^\s/:]{0,200}:)[^\s/]+(?=@)/] },
  // A hint may repeat the arguments of `belt controller install`.
  'variable of the controller': {
    forms: [/(?<=(?:--env '|'--env=)\w{1,200}=)[^']+|(?<=--env[ =]\w{1,200}=)[^\s']+/],
  },
};
