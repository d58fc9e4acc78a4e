/** Decides whether a revision with an unknown signing key is the team's, before anything in it is used. */
import { loadAuthority } from '../../certs/authority.ts';
import { signedByOne, splitPem } from '../../certs/identity.ts';
import { within } from '../../concurrency/clock.ts';
import { gather } from '../../concurrency/fan-out.ts';
import { configOf, readClusterFile } from '../../config/cluster-file.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { agentPortOf } from '../../net/ports.ts';
import { declaredDrivers, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { leavingOperators, operatorKeys } from '../../planning/members/members.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { dial } from '../../swarm-agent/rpc/client.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Bundle } from '../keys/bundle.ts';
import type { DeclaredStore } from './declared-store.ts';
import { isVouchedFor, type MemberKey, type Revision } from './revision.ts';

const ASKED_MAX = 10;
const WAIT_MS = { list: 10_000, handshake: 5_000 } as const;

/** The machines that the file's clouds list under the cluster's name. */
async function listByName(base: Workspace, { file }: DeclaredStore, clusterId: string | null): Promise<Machine[]> {
  const ws = base.with({ declared: configOf(file) }, { signal: within(WAIT_MS.list, base.signal) });
  const { groups } = readClusterFile(file, await ws.blocks());
  const clouds = declaredDrivers(groups, (await ws.settings()).driver).filter((name) => name !== HOSTS_DRIVER);

  return gather(await ws.drivers(clouds), ASKED_MAX, (driver) =>
    driver.list({ cluster: ws.clusterName, clusterId }, ws.signal),
  );
}

/** Whether a cloud still has machines of a removed cluster. Throws if one cannot be asked. */
export async function hasMachinesLeft(ws: Workspace, declared: DeclaredStore, clusterId: string): Promise<boolean> {
  return (await listByName(ws, declared, clusterId)).length > 0;
}

/** Whether one of the roots has signed the certificate of the machine's agent. Null if the agent does not answer. */
async function isSignedBy(machine: Machine, roots: readonly string[], signal: AbortSignal): Promise<boolean | null> {
  const host = operatorAddress(machine);
  if (!host) return null;

  // The handshake proves that the agent has the certificate's key. Nothing is sent.
  let isSigned: boolean | null = null;
  const client = await dial({
    address: joinHostPort(host, agentPortOf(machine)),
    machine: machine.name,
    protocol: 'belt-join/1',
    identity: null,
    roots: [],
    timeoutMs: WAIT_MS.handshake,
    signal,
    verify: (socket) => {
      const certificate = socket.getPeerX509Certificate();
      isSigned = certificate === undefined ? null : signedByOne(certificate, roots);
    },
  }).catch(failureIn);

  if (!isBeltError(client)) client.close();
  return isSigned;
}

/** The CAs whose private keys the bundle has. A forger can copy the real certificate, but not its key. */
function provenRoots(ws: Workspace, keys: Bundle): string[] {
  const passphrase = ws.ports.env[CA_PASSPHRASE] || undefined;
  return ['', '.next'].flatMap((suffix) => {
    const [root] = splitPem(keys.get(`ca.crt${suffix}`) ?? '');
    const key = keys.get(`ca.key${suffix}`);
    if (root === undefined) return [];
    // A reader has no key, and sends no secret.
    return key === undefined ? root : loadAuthority(root, key, passphrase).certificate;
  });
}

/** Whether the cluster's machines use the bundle's CA. Null if none can be asked. */
async function machinesUseAuthority(ws: Workspace, declared: DeclaredStore, keys: Bundle): Promise<boolean | null> {
  // Nothing from the store selects the machines.
  const listed = await listByName(ws, declared, null).catch((error: unknown) => failureIn(error) && []);
  const machines = listed.filter(({ status }) => status !== 'off');
  const roots = provenRoots(ws, keys);
  const answers = await gather(machines.slice(0, ASKED_MAX), ASKED_MAX, async (one) => [
    await isSignedBy(one, roots, ws.signal),
  ]);

  if (answers.includes(true)) return true;
  return answers.includes(false) ? false : null;
}

interface Candidate {
  readonly revision: Revision;
  readonly path: string;
  readonly keys: Bundle;
  readonly own: MemberKey;
}

/**
 * An operator in the cluster file must have vouched for the signing key. That is not enough while the revision has an
 * operator whom the file lacks: a former member can replay such a revision, and sign another. The cluster's machines are
 * asked then, and they also stand in for a missing voucher. Throws `refused`.
 */
export async function requireTrusted(ws: Workspace, declared: DeclaredStore, candidate: Candidate): Promise<void> {
  const { revision, path, keys, own } = candidate;
  const isVouched = isVouchedFor(revision, own, operatorKeys(declared.members));
  if (isVouched && leavingOperators(revision.members, declared.members).length === 0) return;

  const isConfirmed = await machinesUseAuthority(ws, declared, keys);
  if (isConfirmed ?? isVouched) return;

  if (isConfirmed === false)
    throw new BeltError(
      'refused',
      `${path} is forged or outdated: the machines of cluster ${revision.cluster} use another CA. belt has not used it.`,
      { hint: 'Find out who can write to the store. Then delete that file, or run belt apply in a current folder.' },
    );
  throw new BeltError(
    'refused',
    `${path} may be forged: no operator in ${declared.file.name} has vouched for it, and no machine confirms it. belt has not used it.`,
    {
      hint: 'Update your checkout. If you have just removed the only member who has used the store, run belt ls once with the previous cluster file.',
    },
  );
}
