/** The table of resource kinds. Code that spans features reads it, and names no kind. */
import { withdrawnAccess } from '../access/kind.ts';
import { backupSchedules } from '../backup-schedules/kind.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { deferredWork } from '../deferred/kind.ts';
import { loadBalancers } from '../load-balancers/kind.ts';
import { storeMembers } from '../members/kind.ts';
import { notifications } from '../notify/kind.ts';
import { deployTokens } from '../tokens/kind.ts';
import { dnsRecords } from '../dns/kind.ts';
import { domainRoutes } from '../proxy/kind.ts';
import { workerInvitations } from '../invitations/kind.ts';
import { storedLogs } from '../logs/kind.ts';
import { cloudDisks } from '../disks/kind.ts';
import { preparedImages } from '../prepared-images/kind.ts';
import { machineSettings } from '../machines/kind.ts';
import { firewallRules } from '../network/kind.ts';

/** Kinds are applied and restored in this order. `swarm status` loads this file, so kinds load larger modules lazily. */
export const KINDS: readonly Required<ResourceKind>[] = [
  loadBalancers,
  domainRoutes,
  dnsRecords,
  cloudDisks,
  storedLogs,
  backupSchedules,
  notifications,
  deployTokens,
  workerInvitations,
  preparedImages,
  deferredWork,
  machineSettings,
  firewallRules,
  storeMembers,
  withdrawnAccess,
];
