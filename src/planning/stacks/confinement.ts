/** Sorts the values that confine a container into those that Swarm applies, may drop, and must not drop. Pure. */
import type { ComposeService } from './compose.ts';

export interface Confinement {
  readonly noNewPrivileges: boolean;
  /** Settings that lift a restriction. The container is safer without them. */
  readonly ignored: string[];
  /** Settings that Swarm lacks, and without which the container would be less isolated. */
  readonly refused: string[];
}

interface Rule {
  /** The values that Swarm's containers have anyway. */
  readonly implied?: RegExp;
  readonly lifting?: RegExp;
}

/** A value that matches neither pattern is refused. */
const RULES: Readonly<Record<string, Rule>> = {
  cgroup: { lifting: /^host$/ },
  ipc: { implied: /^(private|shareable)$/, lifting: /^host$/ },
  memswap_limit: { implied: /^0$/, lifting: /^-1$/ },
  runtime: { implied: /^runc$/ },
  userns_mode: { lifting: /^host$/ },
  security_opt: {
    implied: /^(no-new-privileges[:=](0|f|false)|seccomp[:=]builtin|apparmor[:=]docker-default)$/i,
    lifting: /^((seccomp|apparmor|systempaths)[:=]unconfined|label[:=]disable|disable|writable-cgroups([:=].*)?)$/,
  },
};

export const isNoNewPrivileges = (option: string): boolean => /^no-new-privileges([:=](1|t|true))?$/i.test(option);

export function confinementOf(service: ComposeService): Confinement {
  const ignored: string[] = [];
  const refused: string[] = [];
  const valuesOf = (key: string): string[] => [service[key] ?? []].flat().map(String);

  for (const [key, { implied, lifting }] of Object.entries(RULES))
    for (const value of valuesOf(key)) {
      if (value === '' || implied?.test(value) || isNoNewPrivileges(value)) continue;
      (lifting?.test(value) ? ignored : refused).push(`${key}: ${value}`);
    }

  for (const { bind } of service.volumes) {
    const recursive = bind?.['recursive'] ?? 'enabled';
    if (recursive !== 'enabled') refused.push(`volumes.bind.recursive: ${recursive}`);
  }
  for (const entry of service.tmpfs) if (/[:,](size=\d+%|[ug]id=0*[1-9])/.test(entry)) refused.push(`tmpfs: ${entry}`);

  return { noNewPrivileges: valuesOf('security_opt').some(isNoNewPrivileges), ignored, refused };
}

/** Whether an option of a bridge network cuts containers off from each other, or from the outside. */
export const isolatesBridge = (option: string, value: unknown): boolean =>
  /^com\.docker\.network\.bridge\.(enable_(icc|ip_masquerade)=(0|f|false)|inhibit_ipv4=(1|t|true)|gateway_mode_ipv[46]=isolated)$/i.test(
    `${option}=${value}`,
  );
