/**
 * The table of the ways into a cluster. Removals, restores, `plan`, doctor and `belt access` read it, and name no row.
 *
 * Access is withdrawn in this order. Personal credentials come first, because they could copy the next keys. The backup
 * key precedes the others, because each backup has those.
 */
import type { WayIn, Withdrawal } from '../declaration/way-in.ts';
import { authority, nodeCertificates } from './ways/authority.ts';
import { backupKey } from './ways/backup-key.ts';
import { deployTokens, operatorCertificates, readerCertificates } from './ways/certificates.ts';
import { dockerAuthority, joinTokens } from './ways/docker.ts';
import { firewall } from './ways/firewall.ts';
import { invitations } from './ways/invitations.ts';
import { logKey } from './ways/log-key.ts';
import { clusterSshKey, personalSshKeys } from './ways/ssh-keys.ts';
import { storeMembers } from './ways/store-members.ts';

export const WAYS_IN: readonly WayIn[] = [
  storeMembers,
  operatorCertificates,
  readerCertificates,
  deployTokens,
  invitations,
  personalSshKeys,
  firewall,
  backupKey,
  clusterSshKey,
  authority,
  nodeCertificates,
  dockerAuthority,
  joinTokens,
  logKey,
];

export const withdrawalsOf = (ways: readonly WayIn[]): Withdrawal[] => [
  ...new Set(ways.map(({ withdraw }) => withdraw)),
];

export const WITHDRAWALS: readonly Withdrawal[] = withdrawalsOf(WAYS_IN);
