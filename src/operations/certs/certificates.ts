/** Lists a cluster's known certificates and their status. */
import { readFileSync } from 'node:fs';

import { readPem } from '../../certs/authority.ts';
import { splitPem } from '../../certs/identity.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { compareNames } from '../../range/compare-names.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { judgingTime } from '../../workspace/judging-time.ts';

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
      ...localCertificates(cluster.files),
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

/** Reads the locally stored root certificates and the operator's certificate. */
function localCertificates(files: ClusterFiles): Certificate[] {
  const roots = splitPem(readFileSync(files.caCertificate, 'utf8')).map((pem): Certificate => {
    const x509 = readPem(pem);
    return {
      serial: x509.serialNumber.toLowerCase(),
      role: 'ca',
      name: /CN=(.*)/.exec(x509.subject)?.[1] ?? null,
      nodeId: null,
      notAfter: x509.validToDate.toISOString(),
      ...NOT_REVOKED,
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
