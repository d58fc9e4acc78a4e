/** The labels that adjust the routes of `belt.domain`. Pure. */
import { type Domain, parseDomainName } from './label.ts';

/** The path that the health probe requests. */
export const PROBE_LABEL = 'belt.domain.probe';
/** Names that redirect. They are also added to `belt.domain`, which alone decides who owns a name. */
export const REDIRECT_LABEL = 'belt.domain.redirect';
export const OPTION_LABELS: readonly string[] = [PROBE_LABEL, REDIRECT_LABEL];

export const PROBE_PATH = /^\/[!-~]{0,199}$/;

/** Whether a route with this prefix gets a request for `path`, which may have a query. */
export const isBelow = (path: string, prefix: string): boolean =>
  path.startsWith(prefix) && /^($|[/?])/.test(path.slice(prefix.length));

export function probeProblem(label: string, domains: readonly Domain[]): string | null {
  if (!PROBE_PATH.test(label)) return 'it must be a path such as /up';
  return domains.some(({ path }) => isBelow(label, path)) ? null : `no route of the service includes ${label}`;
}

export interface ParsedRedirects {
  /** The target of each name. */
  readonly targets: ReadonlyMap<string, string>;
  readonly problems: readonly string[];
}

/** Parses `NAME[=TARGET], ...`. The default target is the first of `domains` that does not redirect. */
export function parseRedirects(label: string, domains: readonly Domain[]): ParsedRedirects {
  const entries = label
    .replaceAll(/ ?= ?/g, '=')
    .split(/[\s,]+/)
    .filter(Boolean)
    .map((entry) => ({ entry, names: entry.split('=').map(parseDomainName) }));
  const sources = new Set(entries.map(({ names }) => names[0]));
  const first = domains.find(({ host }) => !sources.has(host))?.host;

  const targets = new Map<string, string>();
  const problems: string[] = [];
  for (const { entry, names } of entries) {
    const shown = JSON.stringify(entry.slice(0, 100));
    const [source, target = first] = names;

    if (!source || target === null || names.length > 2)
      problems.push(`${shown} is not a name such as www.example.com, or www.example.com=example.com`);
    else if (target === undefined || sources.has(target)) problems.push(`${shown} leads to a name that redirects too`);
    else if ((targets.get(source) ?? target) !== target) problems.push(`${source} has two targets`);
    else targets.set(source, target);
  }
  return { targets, problems };
}

export const formatRedirects = (targets: ReadonlyMap<string, string>): string =>
  [...targets].map(([source, target]) => `${source}=${target}`).join(', ');
