/** The steps that end the access of a stolen computer. Pure. */
import { cmd, type Command, formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';

export interface Exposure {
  /** Machines that did not get the new SSH key. */
  readonly absent: readonly string[];
  readonly hasEngines: boolean;
  /** Null if unknown, because Docker reports it only with a quorum. */
  readonly hasAutolock: boolean | null;
  readonly hasController: boolean;
  readonly hasBackups: boolean;
  /** Whether belt has found the lost folder's SSH key among the authorized ones. */
  readonly knowsSshKey: boolean;
  /** The names in the other valid certificates of operators, readers and deploy tokens. */
  readonly holders: readonly string[];
}

export interface LockOutStep {
  readonly text: string;
  readonly commands: readonly string[];
}

/** Credentials that could undo a later step come first. */
export function lockOutSteps(exposure: Exposure): LockOutStep[] {
  const { absent, holders } = exposure;
  const steps: LockOutStep[] = [];
  const add = (text: string, ...commands: Command[]): void =>
    void steps.push({ text, commands: commands.map(formatCommand) });

  add('Revoke the cloud, backup store, DNS, registry and webhook credentials that were on that computer.');
  add('Remove its personal SSH keys from authorized_keys on every machine, and from ssh_keys and your cloud account.');
  if (absent.length > 0)
    add(`Start ${compressNames(absent)} and rerun this command, or remove it. An absent node trusts the old keys.`);
  if (!exposure.knowsSshKey)
    add("Remove the lost folder's key from authorized_keys on every machine. belt could not identify that key.");

  // A schedule takes a backup after each rotation, and that backup has the new keys.
  if (exposure.hasBackups)
    add(
      'Back up to a new destination with --new-key. Old backups, and the secrets in them, stay readable with the stolen backup.key.',
    );
  add("Replace the cluster's SSH keys.", cmd`belt ssh-key rotate`);
  add("Replace belt's CA and join tokens. Every node must be running.", cmd`belt certs rotate`);
  if (exposure.hasEngines) add("Replace Docker's CA and join tokens.", cmd`belt docker swarm ca --rotate --quiet`);
  if (exposure.hasAutolock) add("Replace Docker's unlock key.", cmd`belt docker swarm unlock-key --rotate`);
  if (exposure.hasEngines && exposure.hasAutolock === null)
    add('Docker did not report whether autolock is enabled. If it is, run belt docker swarm unlock-key --rotate.');
  add('Revoke open invitations, and remove unknown nodes.', cmd`belt swarm invitations`, cmd`belt swarm nodes`);

  if (exposure.hasController)
    add(
      'Give the controller the new credentials: rerun belt controller install, notify enable and log-store enable, if you use them.',
    );
  const names = holders.length === 0 ? '' : ` Certificates were issued to: ${holders.join(', ')}.`;
  add(`Every colleague and reader then requires a new export or certificate, and every pipeline a new token.${names}`);
  return steps;
}
