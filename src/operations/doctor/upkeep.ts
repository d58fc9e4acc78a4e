/** The findings of `belt doctor` about what fills up or goes stale: disks, logs, keys and notifications. */
import { failureIn } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { keysRecord } from '../../swarm/records/keys.ts';
import { diskExists, keyIdsOf } from '../../workspace/former-managers.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { engineHealths, isAlmostFull } from '../images/disk-pressure.ts';
import { areNoticesEnabled } from '../notify/manage-notices.ts';
import { notifySecrets } from '../notify/notify-settings.ts';

interface UpkeepFinding {
  readonly finding: 'exposed key' | 'outdated key' | 'low disk space' | 'notifications off';
  readonly name: string;
  readonly message: string;
  readonly next: string;
}

/** A reader's certificate cannot read the records, and gets only the findings about nodes. */
export async function upkeepFindings(ws: WorkspaceView, swarm: Swarm): Promise<UpkeepFinding[]> {
  const findings: UpkeepFinding[] = [];
  for (const check of [nodeFindings, keyFindings, noticeFindings])
    await check(ws, swarm).then((found) => findings.push(...found), failureIn);
  return findings;
}

async function nodeFindings(ws: WorkspaceView, swarm: Swarm): Promise<UpkeepFinding[]> {
  const healths = await engineHealths(swarm, ws.signal);
  const unbounded = compressNames(healths.flatMap(({ name, hasUnboundedLogs }) => (hasUnboundedLogs ? name : [])));
  // Not a finding, because `--strict` would then fail for every cluster of an earlier release.
  if (unbounded !== '')
    ws.tell(
      'unbounded_logs',
      `Container logs have no size limit on ${unbounded}. Add log-opts: { max-size: 20m, max-file: 5 } to engine_config, then run: ${beltCommand(['bootstrap', '--restart-engine', unbounded])}`,
    );
  const name = compressNames(healths.flatMap((one) => (isAlmostFull(one.storage) ? one.name : [])));
  const message = `The disk of ${name} is almost full`;
  return name === '' ? [] : [{ finding: 'low disk space', name, message, next: 'belt image prune --dry-run' }];
}

async function keyFindings(ws: WorkspaceView, swarm: Swarm): Promise<UpkeepFinding[]> {
  const { files, state } = ws.cluster();
  const own = keyIdsOf(files);
  const { ssh = null, former = [] } = (await keysRecord.read(swarm))?.value ?? {};
  const findings = former
    .filter((one) => diskExists(one, state))
    .flatMap((one) => {
      const exposed = (what: string, next: string, more = ''): UpkeepFinding => ({
        finding: 'exposed key',
        name: one.name,
        message: `The disk of the former manager ${one.name} may still have ${what}. Destroy the machine, or rotate the key.${more}`,
        next,
      });
      const credentials = " Also replace the controller's cloud, backup and webhook credentials.";
      return [
        ...(own.cas.includes(one.ca) ? [exposed('the CA key', 'belt certs rotate')] : []),
        ...(one.hadController && one.ssh === ssh ? [exposed('the SSH key', 'belt ssh-key rotate', credentials)] : []),
      ];
    });
  if (ssh === null || own.ssh === null || own.ssh === ssh) return findings;
  const message =
    "This directory's SSH key is not the cluster's current one. Import a new export from the operator who rotated it.";
  return [...findings, { finding: 'outdated key', name: 'ssh_key', message, next: 'belt cluster import' }];
}

async function noticeFindings(ws: WorkspaceView, swarm: Swarm): Promise<UpkeepFinding[]> {
  const isConfigured = (await ws.settings()).top.notify !== undefined || (await notifySecrets(ws)).length > 0;
  if (!isConfigured || (await areNoticesEnabled(swarm))) return [];
  const message = 'notify is configured, but the managers do not send notifications';
  return [{ finding: 'notifications off', name: 'notify', message, next: 'belt notify enable' }];
}
