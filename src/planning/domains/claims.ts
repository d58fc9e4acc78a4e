/** The names that a service takes with `belt.domain` or Traefik's own labels, and their clashes. Pure. */
import { STACK_LABEL } from '../docker/objects.ts';
import { parseDomainName, domainsIn } from './label.ts';

type Labels = Readonly<Record<string, string>>;

export interface Claimant {
  readonly Name: string;
  readonly Labels: Labels;
}

interface Claim {
  /** Such as `domain shop.example.com` or `Traefik router shop`. */
  readonly what: string;
  /** Stacks can share a host in handwritten rules whose other conditions differ. Null claims the whole name. */
  readonly part: string | null;
}

export const TRAEFIK_OBJECT = /^traefik\.(http|tcp|udp)\.(router|service|middleware)s\.([^.]+)\.(.+)$/i;
export const HOST_MATCHER = /\bHost(?:SNI|Header)?\s*\(([^()]*)\)/gi;

/** A service outside any stack is its own owner. */
export const claimantOwner = ({ Name, Labels }: Claimant): string => Labels[STACK_LABEL] ?? Name;

function hostsInRule(rule: string): string[] {
  const names = [...rule.matchAll(HOST_MATCHER)].flatMap(([, list = '']) => list.match(/[^\s,`"]+/g) ?? []);
  return names.map((name) => parseDomainName(name) ?? name);
}

function handwrittenClaims(labels: Labels): Claim[] {
  if (labels['traefik.enable'] === 'false') return [];

  return Object.entries(labels).flatMap(([key, value]): Claim[] => {
    const [, protocol, kind = '', name, option = ''] = TRAEFIK_OBJECT.exec(key.toLowerCase()) ?? [];
    if (name === undefined || kind === 'middleware') return [];

    const part = value.replaceAll(HOST_MATCHER, '').replaceAll(/PathPrefix\([`"]\/[`"]\)|[\s|&()`"]/g, '');
    const hosts = option === 'rule' ? hostsInRule(value).filter((host) => host !== '*') : [];
    return [
      { what: `Traefik ${protocol === 'http' ? '' : `${protocol} `}${kind} ${name}`, part: null },
      ...hosts.map((host) => ({ what: `domain ${host}`, part: `${protocol} ${part}` })),
    ];
  });
}

const claimsIn = ({ Labels }: Claimant): Claim[] => [
  ...domainsIn(Labels).map(({ host }) => ({ what: `domain ${host}`, part: null })),
  ...handwrittenClaims(Labels),
];

export const claimedHosts = (service: Claimant): string[] =>
  claimsIn(service).flatMap(({ what }) => /^domain (.*)/.exec(what)?.[1] ?? []);

export interface Clash {
  readonly service: string;
  readonly what: string;
  /** The stack that has the name. */
  readonly owner: string;
}

/** The names of `wanted` that another stack has. A clash that exists already does not stop the stack from deploying. */
export function newClashes(wanted: readonly Claimant[], live: readonly Claimant[]): Clash[] {
  const taken = Map.groupBy(
    live.flatMap((service) => claimsIn(service).map((claim) => ({ ...claim, owner: claimantOwner(service) }))),
    ({ what }) => what,
  );
  return wanted.flatMap((service) => clashesOf(service, taken));
}

function clashesOf(wanted: Claimant, taken: ReadonlyMap<string, readonly (Claim & { owner: string })[]>): Clash[] {
  const stack = claimantOwner(wanted);
  const clashes = new Map<string, Clash>();
  for (const { what, part } of claimsIn(wanted)) {
    const holders = taken.get(what) ?? [];
    if (holders.some((one) => one.owner === stack && one.part === part)) continue;

    const other = holders.find(
      (one) => one.owner !== stack && (part === null || one.part === null || one.part === part),
    );
    if (other !== undefined) clashes.set(what, { service: wanted.Name, what, owner: other.owner });
  }
  return [...clashes.values()];
}

export const hasClaims = (service: Claimant): boolean => claimsIn(service).length > 0;
