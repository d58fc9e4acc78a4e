/** The subset of cloud-init user data that the lab applies on first boot. */
import { parse } from 'yaml';

interface CloudConfig {
  readonly ssh_keys?: { readonly ed25519_private?: string };
  readonly ssh_authorized_keys?: readonly string[];
}

const configOf = (text: string): CloudConfig => (text.startsWith('#cloud-config') ? (parse(text) as CloudConfig) : {});

/** Returns the private host key, or null if the machine generates one. */
export function hostKeyOf(userData: string): string | null {
  return configOf(userData).ssh_keys?.ed25519_private ?? null;
}

/** Returns the authorized keys in addition to the cloud's key pair. */
export function authorizedKeysOf(userData: string): readonly string[] {
  return configOf(userData).ssh_authorized_keys ?? [];
}
