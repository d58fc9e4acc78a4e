/** The temporary host key that authenticates a first connection. src/bootstrap/first-contact.ts then replaces it. */
import { generateSshKeyPair, INJECTED_COMMENT } from '../ssh/key-pair.ts';
import { renderFile } from '../files/template.ts';

/** The temporary host key for the machines of one create request. */
export interface InjectedKey {
  /** The public key that the machines will present, as an OpenSSH line. */
  readonly hostKey: string;
  /** Cloud-init user data that contains the private key. */
  readonly userData: string;
}

/**
 * Generates a temporary host key, and user data that installs that key and authorizes the public keys in `logins`.
 * `preparation` is a shell command that runs once, early in the first boot.
 */
export function createInjectedKey(logins: readonly string[], preparation?: string): InjectedKey {
  const { privateKey, publicKey } = generateSshKeyPair(INJECTED_COMMENT);
  // A JSON string is valid YAML, with line breaks escaped as \n.
  const variables = {
    private_key: JSON.stringify(privateKey),
    public_key: JSON.stringify(publicKey),
    authorized_keys: JSON.stringify(logins.map((key) => key.trim())),
  };
  const userData = renderFile('cloud-init.yaml', variables);
  if (preparation === undefined) return { hostKey: publicKey, userData };

  // The template ends with the list of boot commands.
  const command = ['cloud-init-per', 'instance', 'belt-preparation', 'sh', '-c', preparation];
  return { hostKey: publicKey, userData: `${userData}  - ${JSON.stringify(command)}\n` };
}
