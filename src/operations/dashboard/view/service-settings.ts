/** The settings of a service that its page shows. Mount options are left out, because they can have passwords. Pure. */
import * as v from 'valibot';

import type { ApiSpec } from '../../../planning/docker/objects.ts';
import { formatBytes } from '../../../range/bytes.ts';

export const NamedNetwork = v.object({ Id: v.string(), Name: v.string() });

export type ServiceSettings = Readonly<
  Record<'Mounts' | 'Networks' | 'Constraints' | 'Limits' | 'Reservations', string>
>;

const Amount = v.fallback(v.object({ NanoCPUs: v.optional(v.number()), MemoryBytes: v.optional(v.number()) }), {});

function amountText(amount: unknown): string {
  const { NanoCPUs, MemoryBytes } = v.parse(Amount, amount);
  return [NanoCPUs && `${NanoCPUs / 1e9} CPU`, MemoryBytes && formatBytes(MemoryBytes)].filter(Boolean).join(', ');
}

export function serviceSettings({ TaskTemplate }: ApiSpec, names: ReadonlyMap<string, string>): ServiceSettings {
  const { ContainerSpec, Networks, Placement, Resources } = TaskTemplate;
  const mounts = (ContainerSpec?.Mounts ?? []).map(
    ({ Type, Source, Target, ReadOnly }) => `${Source || Type} → ${Target}${ReadOnly ? ' (read-only)' : ''}`,
  );
  return {
    Mounts: mounts.join('\n'),
    Networks: (Networks ?? []).map(({ Target = '' }) => names.get(Target) ?? Target).join(', '),
    Constraints: (Placement?.Constraints ?? []).join('\n'),
    Limits: amountText(Resources?.['Limits']),
    Reservations: amountText(Resources?.Reservations),
  };
}
