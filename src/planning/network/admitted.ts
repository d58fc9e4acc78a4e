/** Finds the sources that a cloud's firewall admits to the ports that control a cluster. Pure. */
import { canonicalCidr } from '../../net/cidr.ts';
import { AGENT_PORT, ENGINE_PORT, SSH_PORT } from '../../net/ports.ts';
import type { Rule } from './rules.ts';

export const CONTROL_PORTS = [SSH_PORT, ENGINE_PORT, AGENT_PORT] as const;

export interface Admission {
  readonly source: string;
  readonly port: number;
  readonly status: 'active' | 'withdrawn' | 'foreign';
  /** The purpose of one of belt's rules, or the text of any other. */
  readonly why: string;
}

/** How the rules of a cloud differ from the planned ones, each as `tcp 22 203.0.113.7/32`. */
interface RuleDifference {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly foreign: readonly string[];
}

/** The clouds have different words for all protocols and all ports. Outbound and denying rules begin with a word. */
const INBOUND_TCP = /^(?:tcp|6|any|all|-1|\*)(?: (\d+)(?:-(\d+))?| any| all| \*)? (\S.*)$/;

function admissionsOf(text: string, status: Admission['status']): Admission[] {
  const [, first = '0', last = first, source] = INBOUND_TCP.exec(text) ?? [];
  if (source === undefined) return [];

  const covers = (port: number): boolean => last === '0' || (Number(first) <= port && port <= Number(last));
  return CONTROL_PORTS.filter(covers).map((port) => ({ source, port, status, why: text }));
}

/** `planned` are the rules that apply to a machine. The members' own group is no outside source, and is left out. */
export function admissions(planned: readonly Rule[], { added, removed, foreign }: RuleDifference): Admission[] {
  const missing = new Set(added);
  const active = planned.flatMap(({ protocol, first, last, sources, why }) =>
    sources.flatMap((source) => {
      if (source.kind !== 'block') return [];
      const text = `${protocol} ${first === last ? first : `${first}-${last}`} ${canonicalCidr(source.cidr)}`;
      return missing.has(text) ? [] : admissionsOf(text, 'active').map((one) => ({ ...one, why }));
    }),
  );

  return [
    ...active,
    ...removed.flatMap((text) => admissionsOf(text, 'withdrawn')),
    ...foreign.flatMap((text) => admissionsOf(text, 'foreign')),
  ];
}
