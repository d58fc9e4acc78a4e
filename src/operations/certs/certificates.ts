/** Lists a cluster's known certificates and their status. */
import { existsSync, readFileSync } from 'node:fs';

import { readPem } from '../../certs/authority.ts';
import { signedByOne, splitPem } from '../../certs/identity.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { compareNames } from '../../range/compare-names.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { ownCertificate, readRoots } from '../../workspace/cluster-credentials.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { judgingTime } from '../../workspace/judging-time.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { nextFiles } from '../../workspace/next-authority.ts';

type Row = CallResult<'certs.list'>['certificates'][number];
/** A certificate, including root CAs. Managers do not issue machine certificates, so their serials are unknown. */
export type Certificate = Omit<Row, 'role' | 'serial'> & {
  readonly role: Row['role'] | 'ca';
  readonly serial: string | null;
};

const ROLES = ['ca', 'operator', 'manager', 'worker', 'machine'];
const NOT_REVOKED = { revokedAt: null, caDropped: false };

/** Lists the CA and operator certificates, then those of nodes and machines. Sorts by name, then newest first. `now` is the cluster's time. */
export async function listCertificates(ws: WorkspaceView): Promise<{ certificates: Certificate[]; now: number }> {
  const cluster = ws.cluster();
  let now = ws.ports.now();
  const all = await withSwarm(ws, cluster, async (swarm): Promise<Certificate[]> => {
    const nodes = (await swarm.formed()) ? (await swarm.cluster('certs.list', {})).certificates : [];
    now = await judgingTime(ws, swarm);
    const unrevoked = nodes.filter(({ revokedAt }) => revokedAt === null);
    return [
      ...localCertificates(cluster.files, await droppedRoots(swarm, cluster.files)),
      ...machineCertificates(swarm, new Set(unrevoked.map(({ name }) => name))),
      ...nodes,
    ];
  });
  const certificates = all
    .filter(({ serial }, at) => serial === null || all.findIndex((one) => one.serial === serial) === at)
    .toSorted(
      (a, b) =>
        ROLES.indexOf(a.role ?? '') - ROLES.indexOf(b.role ?? '') ||
        compareNames(a.name ?? '', b.name ?? '') ||
        b.notAfter.localeCompare(a.notAfter),
    );
  return { certificates, now };
}

/** Returns a certificate's status at `nowMs` (ms since 1970). */
export function certificateStatus({ notAfter, revokedAt, caDropped }: Certificate, nowMs: number): string {
  if (revokedAt !== null) return 'revoked';
  if (caDropped) return 'CA replaced';
  return new Date(notAfter).getTime() < nowMs ? 'expired' : 'valid';
}

/** Between rotations, the managers trust only the CA of the certificate that they have just accepted. */
async function droppedRoots(swarm: Swarm, files: ClusterFiles): Promise<string[]> {
  const roots = readRoots(files);
  if (roots.length === 1 || !(await swarm.formed())) return [];

  const status = await swarm.cluster('ca.status', {}).catch(failureIn);
  if (isBeltError(status) || status.phase !== 'none') return [];

  const own = readPem(readFileSync(files.operatorCertificate, 'utf8'));
  const [nextFile] = nextFiles(files);
  const next = existsSync(nextFile) ? readFileSync(nextFile, 'utf8').trim() : null;
  return roots.filter((root) => root.trim() !== next && !signedByOne(own, [root]));
}

/** Reads the locally stored root certificates and the operator's certificate. */
function localCertificates(files: ClusterFiles, dropped: readonly string[]): Certificate[] {
  const roots = splitPem(readFileSync(files.caCertificate, 'utf8')).map((pem): Certificate => {
    const x509 = readPem(pem);
    return {
      serial: x509.serialNumber.toLowerCase(),
      role: 'ca',
      name: /CN=(.*)/.exec(x509.subject)?.[1] ?? null,
      nodeId: null,
      notAfter: x509.validToDate.toISOString(),
      revokedAt: null,
      caDropped: dropped.includes(pem),
    };
  });
  const { serial, name, notAfter } = ownCertificate(files);
  return [
    ...roots,
    { serial, role: 'operator', name, nodeId: null, notAfter: new Date(notAfter).toISOString(), ...NOT_REVOKED },
  ];
}

/** Lists the certificates that bootstrap issued to machines that are not nodes. */
function machineCertificates(swarm: Swarm, nodes: ReadonlySet<string | null>): Certificate[] {
  return swarm.cache.bootstrapped
    .filter((name) => !nodes.has(name))
    .flatMap((name) => {
      const notAfter = swarm.cache.expiresOf(name);
      return notAfter === null ? [] : [{ serial: null, role: 'machine', name, nodeId: null, notAfter, ...NOT_REVOKED }];
    });
}
