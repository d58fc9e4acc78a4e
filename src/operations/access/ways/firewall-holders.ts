/** The sources that the clouds and the own servers admit to belt's ports. */
import { existsSync } from 'node:fs';

import { inForce } from '../../../config/settings.ts';
import { failureIn, isBeltError } from '../../../errors.ts';
import { type Command, cmd } from '../../../hint.ts';
import { traitsOf, usesOwnServers } from '../../../machines/driver-traits.ts';
import { type Admission, admissions, CONTROL_PORTS } from '../../../planning/network/admitted.ts';
import { ruleSetOf } from '../../../provision/firewall.ts';
import { RULE_SETS } from '../../../planning/network/rules.ts';
import { compressNames } from '../../../range/compress.ts';
import { ownCertificate } from '../../../workspace/cluster-credentials.ts';
import { hasSwarm } from '../../../workspace/swarm-session.ts';
import { compareFirewalls, driversWithoutAllowFrom, hasFirewalls } from '../../../workspace/sync-firewalls.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { Holder, Listing, Look } from '../../declaration/way-in.ts';
import { findSurplusMembers } from '../../hosts/host-rules.ts';

const FINISH = cmd`belt access finish`;
const NO_DATES = { since: null, until: null } as const;

function endOf({ status, why }: Admission): Command | string {
  if (status === 'withdrawn') return FINISH;
  if (status === 'foreign') return "Delete the rule in the cloud's console.";
  if (why.startsWith('operators')) return 'Remove the address from allow_from, and run belt apply.';
  if (why.startsWith('invited')) return 'Revoke the invitation. belt swarm invitations lists them.';
  return 'Remove that machine from the swarm, or narrow members_from and member_addresses.';
}

function holdersIn(place: string, found: readonly Admission[]): Holder[] {
  const groups = Map.groupBy(found, (one) => `${one.source} ${one.status} ${endOf(one)}`);
  return [...groups.values()].flatMap((same) => {
    const [first] = same;
    if (first === undefined) return [];

    const ports = [...new Set(same.map(({ port }) => port))].toSorted((a, b) => a - b);
    const rights = `connect to port ${ports.join(', ')} in ${place}`;
    return { who: first.source, by: 'firewall rule', rights, ...NO_DATES, status: first.status, end: endOf(first) };
  });
}

async function listClouds(ws: Workspace): Promise<Listing> {
  if (!hasFirewalls(ws)) return { holders: [] };

  const what = "the clouds' firewalls";
  const comparison = await compareFirewalls(ws).catch(failureIn);
  if (isBeltError(comparison)) {
    // Readers and exported folders may have no credentials for the cloud.
    const isDenied = comparison.code === 'config' || ownCertificate(ws.cluster().files).role === 'reader';
    return { holders: [], unread: [{ what, why: comparison.message, isDenied }] };
  }

  const holders = comparison.read.flatMap(({ place, places, changes }) => {
    const planned = places.flatMap((one) => RULE_SETS.flatMap((set) => ruleSetOf(one, set).rules));
    const all = (list: 'added' | 'removed' | 'foreign'): string[] => changes.flatMap((change) => change[list]);
    return holdersIn(
      place,
      admissions(planned, { added: all('added'), removed: all('removed'), foreign: all('foreign') }),
    );
  });
  const unread = [
    ...comparison.unread.map(({ place, why }) => ({ what: `the firewall on ${place}`, why })),
    ...(await driversWithoutAllowFrom(ws)).map((driver) => ({
      what: `the operators' rules on ${driver}`,
      why: 'allow_from is not set, so belt does not compare them',
    })),
  ];
  return { holders, unread };
}

/** belt filters these ports neither on own servers, nor in a cloud with `firewall: false`. */
async function listUnfiltered(ws: Workspace): Promise<Holder[]> {
  const settings = await ws.settings();
  const open = Object.values(ws.cluster().state.machines).filter(
    ({ driver }) =>
      usesOwnServers(driver) ||
      (traitsOf(driver).hasFirewalls && inForce(settings, driver, 'firewall')?.value === false),
  );
  if (open.length === 0) return [];

  const rights = `connect to port ${CONTROL_PORTS.join(', ')} on ${compressNames(open.map(({ name }) => name))}`;
  const end = 'Restrict these ports in your own firewall, which belt does not read.';
  return [{ who: 'any address', by: 'no rule of belt', rights, ...NO_DATES, status: 'active', end }];
}

async function listServers({ ws, swarm }: Look): Promise<Listing> {
  const { files, state } = ws.cluster();
  const hasServers = Object.values(state.machines).some(({ driver }) => usesOwnServers(driver));
  if (!hasServers || !(await hasSwarm(ws))) return { holders: [] };

  const what = "the servers' rules for Docker's swarm ports";
  if (!existsSync(files.sshKey))
    return { holders: [], unread: [{ what, why: 'this folder has no SSH key', isDenied: true }] };

  const found = await findSurplusMembers(ws, swarm).catch(failureIn);
  if (isBeltError(found)) return { holders: [], unread: [{ what, why: found.message }] };

  const holders = [...found.admitted].map(
    ([source, { names, isWanted }]): Holder => ({
      who: source,
      by: 'firewall rule',
      rights: `connect to Docker's swarm ports on ${compressNames(names)}`,
      ...NO_DATES,
      status: isWanted ? 'active' : 'withdrawn',
      end: isWanted ? 'Remove the address from member_addresses, and run belt apply.' : cmd`belt network apply`,
    }),
  );
  const why = `${compressNames(found.unread)} did not answer`;
  return { holders, unread: found.unread.length > 0 ? [{ what, why }] : [] };
}

export async function listAdmitted(look: Look): Promise<Listing> {
  const [clouds, servers] = await Promise.all([listClouds(look.ws), listServers(look)]);
  return {
    holders: [...clouds.holders, ...(await listUnfiltered(look.ws)), ...servers.holders],
    unread: [...(clouds.unread ?? []), ...(servers.unread ?? [])],
  };
}
