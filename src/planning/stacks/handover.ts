/**
 * Moves a name from one service of a stack to another without a gap. The first service keeps the name, and with it the
 * route and the DNS record, until every service of the release is healthy. Pure.
 */
import { DOMAIN_LABEL, type Domain, domainsIn, formatDomains, siteOf } from '../domains/label.ts';
import { parseRedirects, REDIRECT_LABEL } from '../domains/route-options.ts';
import type { StackFile } from './compose.ts';
import { compareExposure, type Exposure } from './exposure.ts';
import { type LiveService, type LiveSpec, shortName } from './live.ts';
import { isRouted, withRouting } from './routed.ts';

/** The names that a deployed service has, and that the file gives to another service. */
export function movingDomains(live: LiveSpec, { services }: StackFile): Domain[] {
  const elsewhere = Object.entries(services)
    .filter(([name]) => name !== shortName(live))
    .flatMap(([, { deploy }]) => domainsIn(deploy.labels).map(siteOf));
  return domainsIn(live.Labels).filter((domain) => elsewhere.includes(siteOf(domain)));
}

export function withHeldDomains(wanted: LiveSpec, held: readonly Domain[]): LiveSpec {
  if (held.length === 0) return wanted;
  const label = formatDomains([...domainsIn(wanted.Labels), ...held]);
  const labelled = { ...wanted, Labels: { ...wanted.Labels, [DOMAIN_LABEL]: label } };
  return isRouted(wanted) ? labelled : withRouting(labelled);
}

/** A service without names leaves the proxy's network, which replaces its tasks. */
export function withoutDomains(spec: LiveSpec, moved: readonly Domain[], proxyId: string | null): LiveSpec {
  const { [DOMAIN_LABEL]: _label, ...Labels } = spec.Labels;
  const left = domainsIn(spec.Labels).filter((domain) => !moved.map(siteOf).includes(siteOf(domain)));
  if (left.length > 0) return { ...spec, Labels: { ...Labels, [DOMAIN_LABEL]: formatDomains(left) } };

  const Networks = (spec.TaskTemplate.Networks ?? []).filter(({ Target }) => Target !== proxyId);
  return { ...spec, Labels, TaskTemplate: { ...spec.TaskTemplate, Networks } };
}

type Labelled = readonly (readonly [service: string, labels: Readonly<Record<string, string>>])[];

function urlTargets(services: Labelled): Map<string, string> {
  const targets = new Map<string, string>();
  for (const [name, labels] of services) {
    const domains = domainsIn(labels);
    const redirects = parseRedirects(labels[REDIRECT_LABEL] ?? '', domains).targets;
    for (const domain of domains) {
      const redirect = redirects.get(domain.host);
      const target = redirect === undefined ? `${name}:${domain.port}` : `https://${redirect}`;
      targets.set(`https://${siteOf(domain)}`, target);
    }
  }
  return targets;
}

/** `removed` are the services that the release removes. */
export function urlExposure(live: readonly LiveService[], file: StackFile, removed: readonly string[]): Exposure[] {
  const before: Labelled = live.map(({ Spec }) => [shortName(Spec), Spec.Labels]);
  const kept = before.filter(([name]) => !Object.hasOwn(file.services, name) && !removed.includes(name));
  const wanted: Labelled = Object.entries(file.services).map(([name, { deploy }]) => [name, deploy.labels]);
  return compareExposure(urlTargets(before), urlTargets([...kept, ...wanted]));
}
