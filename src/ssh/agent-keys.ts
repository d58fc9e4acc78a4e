/** The user's SSH keys from ssh-agent and from files, in the order in which ssh offers them. */
import { readFileSync } from 'node:fs';
import ssh2, { type IdentityCallback, type ParsedKey, type SignCallback, type SigningRequestOptions } from 'ssh2';

import { loadPrivateKey, type SshPrivateKey } from './client.ts';
import { hostKeyOf, parseHostKey } from './host-key.ts';

/** Which keys a login may use. */
export interface KeySources {
  /** The ssh-agent socket. Null disables the agent. */
  readonly agent: string | null;
  /** Private key files, or public key files whose private key is in the agent. */
  readonly identityFiles: readonly string[];
  /** Only use the agent's keys that match `identityFiles`. */
  readonly identitiesOnly: boolean;
}

/** An authentication method in ssh2's format. */
export type LoginMethod =
  | { readonly type: 'agent'; readonly username: string; readonly agent: AgentKeys }
  | { readonly type: 'publickey'; readonly username: string; readonly key: ParsedKey };

/** Returns the methods in order: `ownKey`, agent keys that match a file, other agent keys, then key files. */
export function loginMethods(user: string, sources: KeySources, ownKey: SshPrivateKey | null): LoginMethod[] {
  const files = sources.identityFiles.flatMap((file) => readIfExists(file, (text) => loadPrivateKey(text, file)));
  const named = sources.identityFiles.flatMap((file) => [
    ...readIfExists(`${file}.pub`, (text) => parseHostKey(text).openssh),
    ...readIfExists(file, extractPublicKey),
  ]);
  const withKey = ({ parsed }: SshPrivateKey): LoginMethod => ({ type: 'publickey', username: user, key: parsed });
  return [
    ...(ownKey === null ? [] : [withKey(ownKey)]),
    ...(sources.agent === null
      ? []
      : [
          {
            type: 'agent' as const,
            username: user,
            agent: new AgentKeys(sources.agent, named, sources.identitiesOnly),
          },
        ]),
    ...files.map(withKey),
  ];
}

/** Returns an empty list if the file is missing or `read` throws. An encrypted key may still be in the agent. */
function readIfExists<T>(file: string, read: (text: string) => T): T[] {
  try {
    return [read(readFileSync(file, 'utf8'))];
  } catch {
    return [];
  }
}

const MAGIC = Buffer.from('openssh-key-v1\0');

/** Extracts the public key from the unencrypted header of an OpenSSH key file (PROTOCOL.key). Throws if it has none. */
export function extractPublicKey(text: string): string {
  if (!text.startsWith('-----BEGIN OPENSSH PRIVATE KEY-----')) return parseHostKey(text).openssh;
  const blob = Buffer.from(text.replaceAll(/^-----.*$/gm, ''), 'base64');
  let at = MAGIC.length;
  const next = (): Buffer => {
    const end = at + 4 + blob.readUInt32BE(at);
    const part = blob.subarray(at + 4, end);
    at = end;
    return part;
  };
  for (let skipped = 0; skipped < 3; skipped += 1) next();
  at += 4;
  return hostKeyOf(next()).openssh;
}

/** An ssh-agent's keys, the named ones first. An unreachable agent yields no keys, so key files are still tried. */
class AgentKeys extends ssh2.BaseAgent<ParsedKey> {
  readonly #agent: ssh2.BaseAgent;
  readonly #named: readonly string[];
  readonly #namedOnly: boolean;

  constructor(socket: string, named: readonly string[], namedOnly: boolean) {
    super();
    this.#agent = ssh2.createAgent(socket);
    this.#named = named;
    this.#namedOnly = namedOnly;
  }

  getIdentities(callback: IdentityCallback<ParsedKey>): void {
    this.#agent.getIdentities((_error, keys = []) => {
      const all = (keys as ParsedKey[]).map((key) => ({ key, line: hostKeyOf(key.getPublicSSH()).openssh }));
      const [first, others] = [true, false].map((isNamed) =>
        all.filter(({ line }) => this.#named.includes(line) === isNamed).map(({ key }) => key),
      );
      callback(null, [...(first ?? []), ...(this.#namedOnly ? [] : (others ?? []))]);
    });
  }

  sign(key: ParsedKey, data: Buffer, options: SigningRequestOptions | SignCallback, callback?: SignCallback): void {
    if (typeof options === 'function') this.#agent.sign(key, data, options);
    else this.#agent.sign(key, data, options, callback);
  }
}
