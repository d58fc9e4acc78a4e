/** Limits a deploy token to its own domains, and its routes to its own stack. Pure. */
import * as v from 'valibot';

import { ApiSpec, type ApiService } from '../docker/objects.ts';
import type { Claimant } from '../domains/claims.ts';
import { parseDomains, isUniqueHostname, PROXY, DOMAIN_LABEL } from '../domains/label.ts';
import type { Denial } from './grant.ts';
import type { Grant } from './grant.ts';
import { newClashes, claimedHosts, claimantOwner, TRAEFIK_OBJECT, HOST_MATCHER } from '../domains/claims.ts';
import type { TokenService } from './schemas.ts';
import { allows } from './grant.ts';

/** A rule that starts with its hosts, and that any further condition can only narrow. */
function isBoundToHosts(rule: string): boolean {
  if (/[\\'"]|\/[/*]/.test(rule.replaceAll(/`[^`"]*`|"[^`"\\]*"/g, ''))) return false;

  // A parenthesis in a name would hide that matcher from the check of its hosts.
  if (/\bHost\w*\s*\((?!\s*(([`"])[^`"()]+\2[\s,]*)+\))/i.test(rule)) return false;

  let outline = rule.replaceAll(/`[^`]*`|"[^"]*"|\s/g, '').replaceAll(HOST_MATCHER, '#');
  outline = outline.replaceAll(/(?<!\w)\(#(\|\|#)*\)/g, '#');
  for (let depth = 0; depth < 10; depth += 1) outline = outline.replaceAll(/\([^()]*\)/g, '');
  return !/[()]/.test(outline) && outline.split('||').every((branch) => branch.split('&&').includes('#'));
}

/** Options with which Traefik connects to an address, or reads a file, of the label's choice. */
const LEAVES_STACK = /(^|\.)(url|address|usersfile|endpoints|serverstransport|plugin)(\.|\[|$)/;
const NAMES_SERVICE = /(^|\.)(service|fallback|(services|mirrors)\[\d+\]\.name)$/;

function objectsIn(services: readonly Claimant[], kind: string): string[] {
  return services
    .flatMap(({ Labels }) => Object.keys(Labels))
    .flatMap((key) => {
      const [, , own, name = ''] = TRAEFIK_OBJECT.exec(key.toLowerCase()) ?? [];
      return own === kind ? name : [];
    });
}

/** Labels that the service already has were set or accepted by an operator. */
function handwrittenDenials(spec: Claimant, own: readonly Claimant[], others: readonly Claimant[]): Denial[] {
  const backends = objectsIn([spec, ...own], 'service');
  const foreignMiddlewares = objectsIn(others, 'middleware');

  const problemOf = (key: string, value: string): string | null => {
    const [, , kind, name = '', option = ''] = TRAEFIK_OBJECT.exec(key.toLowerCase()) ?? [];
    if (/^traefik\.(tls|\w+\.serverstransports)\./i.test(key)) return 'applies to every stack';
    if (kind === undefined) return null;
    if (option === 'rule' && !isBoundToHosts(value)) return 'is not limited to a Host()';
    if (LEAVES_STACK.test(option)) return 'can reach outside the stack';
    if (NAMES_SERVICE.test(option) && !backends.includes(value.toLowerCase().replace(/@(swarm|docker)$/, '')))
      return 'names a service outside the stack';
    return kind === 'middleware' && foreignMiddlewares.includes(name) ? "changes another stack's middleware" : null;
  };

  return Object.entries(spec.Labels).flatMap(([key, value]) => {
    const problem = own.some(({ Labels }) => Labels[key] === value) ? null : problemOf(key, value);
    return problem === null ? [] : { what: `the label ${key} ${problem}` };
  });
}

export function domainDenials(grant: Grant, spec: Claimant, services: readonly ApiService[]): Denial[] {
  const isOwn = ({ Spec }: ApiService): boolean => claimantOwner(Spec) === claimantOwner(spec);
  // A rollback returns to the names of the previous specification.
  const own = services
    .filter(isOwn)
    .flatMap(({ Spec, PreviousSpec }) =>
      [Spec, PreviousSpec].flatMap((one) => (v.is(ApiSpec, one) ? v.parse(ApiSpec, one) : [])),
    );
  const others = services.filter((one) => !isOwn(one)).map(({ Spec }) => Spec);
  const known = new Set(own.flatMap(claimedHosts));

  const label = spec.Labels[DOMAIN_LABEL];
  const invalid = label === undefined ? [] : parseDomains(label).problems;
  const added = claimedHosts(spec).filter((host) => !known.has(host) && !allows(grant, `domain=${host}`));
  const clashes = newClashes(
    [spec],
    services.map(({ Spec }) => Spec),
  );
  return [
    ...invalid.map((problem) => ({ what: `the label ${DOMAIN_LABEL}: ${problem}` })),
    ...added.map((host) => ({ what: 'a new domain', permission: `domain=${host}` })),
    ...clashes.map(({ what }) => ({ what: `${what} belongs to another stack` })),
    ...handwrittenDenials(spec, own, others),
  ];
}

/** A token's service joins the proxy's network only for a route, and under no name that another stack could use. */
export function proxyNetworkDenials(spec: TokenService, aliases: readonly string[] | null | undefined): Denial[] {
  if (!(DOMAIN_LABEL in spec.Labels)) return [{ what: `network ${PROXY} without the label ${DOMAIN_LABEL}` }];
  const isAnonymous = !aliases?.length && isUniqueHostname(spec.TaskTemplate.ContainerSpec.Hostname);
  return isAnonymous ? [] : [{ what: `an alias or a hostname on network ${PROXY}` }];
}
